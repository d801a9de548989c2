"""The machinery of joined transactions."""
