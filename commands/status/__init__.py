"""`govcloud status`."""
