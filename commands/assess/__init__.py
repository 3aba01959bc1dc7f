"""`govcloud validate` and `govcloud assess`."""
