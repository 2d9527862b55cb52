"""What passes use besides the cloud: hooks, and the store of earlier templates."""
