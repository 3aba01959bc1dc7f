"""`govcloud usage`."""
