"""Fleets, plans and settings as text, tables, Markdown and live views; streams and exit codes."""
