"""`govcloud state`."""
