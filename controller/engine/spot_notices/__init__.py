"""Eviction notices of Spot VMs: checks their proof, and keeps them for the next passes."""
