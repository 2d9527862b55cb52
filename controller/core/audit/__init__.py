"""What the audit trail says about a VM, such as why it was deleted."""
