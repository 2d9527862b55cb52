"""What a fleet costs before and after a plan, and what its cost limits allow."""
