"""Existing scale sets, Terraform state and ARM templates as specs, and fleets as import blocks."""
