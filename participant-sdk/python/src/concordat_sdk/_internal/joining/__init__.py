"""Endpoints that join a transaction, and their callers. docs/internals/joining.md describes the protocol."""
