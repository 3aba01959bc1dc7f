"""`govcloud lab`, and `make quickstart`."""
