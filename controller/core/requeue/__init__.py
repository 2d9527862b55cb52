"""When the next pass over a fleet is made."""
