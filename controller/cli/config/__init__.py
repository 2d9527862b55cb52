"""The config file: defaults for options, hooks, metrics, receivers, waves and budgets."""
