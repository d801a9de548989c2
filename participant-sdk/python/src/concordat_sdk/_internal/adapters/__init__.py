"""What the stores need from drivers and ORMs, including their private hooks."""
