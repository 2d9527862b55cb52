"""Lifecycle worlds: runs with rollouts, drains, repairs, operations and commands of people."""
