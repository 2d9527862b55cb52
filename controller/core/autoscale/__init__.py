"""How many VMs a pool should have: from metrics, schedules and overrides."""
