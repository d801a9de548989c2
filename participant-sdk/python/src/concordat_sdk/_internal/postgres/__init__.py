"""The calls of the SQL functions on PostgreSQL."""
