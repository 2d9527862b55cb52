"""The reasons to replace, restart or change a VM, each with the VMs that it applies to."""
