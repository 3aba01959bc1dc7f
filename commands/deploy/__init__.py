"""`govcloud plan` and `govcloud deploy`, and the commands that prepare or extend a deployment."""
