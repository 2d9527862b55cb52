"""Replacing, restarting and draining VMs within a budget: repair, rebalancing, maintenance, quarantine.

``causes`` lists the reasons, ``marking`` chooses the next VMs, and ``replacement`` advances the work on each.
"""
