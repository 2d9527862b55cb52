"""The work of each command, and what several of them share. A handler is imported when its command runs."""
