"""The self-test: small fleets in a scratch resource group, driven by the reconciler. Start at ``stages``."""
