"""Rollouts: which template the VMs of a pool should have, in which steps, and when it has failed."""
