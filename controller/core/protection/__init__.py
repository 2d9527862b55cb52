"""What a plan must not do: locks, holds, suspensions, approvals, quorum, limits."""
