"""Replicates tables between databases, for data flows and online migrations."""
