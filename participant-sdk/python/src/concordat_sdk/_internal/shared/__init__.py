"""HTTP, JSON, metrics and scheduling, which all other folders use."""
