"""`govcloud app`."""
