"""Every change of a pass. ``steps`` sends them in an order in which a crash does no harm."""
