"""Fleets with ``identity``: slots whose disks, address and host name go from one VM to the next."""
