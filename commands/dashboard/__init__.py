"""`govcloud dashboard`: a read-only web page with the status and the drills of a cloud."""
