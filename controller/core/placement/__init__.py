"""Where VMs are created: zones and fault domains, sizes, quota, the Spot mix, subnets."""
