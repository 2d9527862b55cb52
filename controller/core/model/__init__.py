"""The values of the planner: observations, the availability of a VM, tags, memory, and the steps of a plan."""
