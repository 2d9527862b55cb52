"""The commands ``simulate`` and ``demo``: fleets in a simulated region, in virtual time."""
