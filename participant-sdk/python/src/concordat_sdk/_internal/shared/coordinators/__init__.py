"""The requests to coordinators, and the context of a joined transaction that they carry."""
