"""The sessions and leases of locks."""
