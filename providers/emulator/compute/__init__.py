"""Microsoft.Compute: VMs, their disks and extensions, images, sizes and quota."""
