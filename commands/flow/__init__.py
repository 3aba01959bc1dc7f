"""`govcloud flow` and `govcloud wave`."""
