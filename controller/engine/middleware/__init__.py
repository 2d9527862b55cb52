"""What each request to a provider passes: the lease check, rate limits, deadlines."""
