"""The gate: every deletion, deallocation, restart and drain passes it. ``rules`` says why a VM may be removed now."""
