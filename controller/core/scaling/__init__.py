"""Scale-in and scale-out: which VMs are deleted, and how many are created."""
