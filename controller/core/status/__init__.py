"""What is reported about a fleet: conditions, events, notes and alerts."""
