"""Finds branches in doubt, asks for their outcomes, and ends them."""
