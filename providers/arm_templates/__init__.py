"""Evaluates the expressions of ARM templates, for the emulator and for ``evenkeel import``."""
