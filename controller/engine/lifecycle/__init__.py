"""What a pass reads and stores in addition for rollouts and drains."""
