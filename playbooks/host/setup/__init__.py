"""Prepares a host: its clock, packages, files, volume and this package itself."""
