"""Which specs are in force, and which fleets are frozen."""
