"""Generates migrations and bundles from the current definitions in migrations/functions."""
