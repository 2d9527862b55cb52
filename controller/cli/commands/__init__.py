"""The options and help of each command. Its work is in the module of the same name in ``handlers``."""
