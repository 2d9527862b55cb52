"""What ``evenkeel doctor`` concludes from specs and from what it has read."""
