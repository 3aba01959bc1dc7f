"""An unmodified OpenStack site built from Debian packages, for testing the product where the lab differs from it."""
