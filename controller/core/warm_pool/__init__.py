"""Warm pools: deallocated VMs that a scale-out starts first."""
