"""Reads the metrics by which pools are scaled. The daemon's own metrics are in ``controller.web``."""
