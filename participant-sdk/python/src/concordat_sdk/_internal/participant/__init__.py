"""Serves the coordinators' calls, and runs the service's work."""
