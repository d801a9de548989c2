"""What the code for PostgreSQL, for MySQL and for the adapters has in common."""
