"""Single VMs: adoption, names, failed creations, extensions, drift, and hooks for VMs that are gone."""
