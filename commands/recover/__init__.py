"""`govcloud recover` and `govcloud switchover`."""
