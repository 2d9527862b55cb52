"""What the tags of a scale set record about rollouts, drains and operations, and the formats of these tags."""
