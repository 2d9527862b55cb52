"""Every read of a pass. ``fleet`` lists them in order."""
