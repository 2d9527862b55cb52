"""Subscriptions, resource groups, locks, identities, backup, and lists and queries of all resources."""
