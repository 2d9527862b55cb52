"""Rollouts: which template the VMs of a pool should have, in which steps and waves, and when it has failed."""
