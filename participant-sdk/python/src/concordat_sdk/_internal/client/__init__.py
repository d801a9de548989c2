"""Starts transactions, sagas and cuts."""
