"""Tests of the package bundle for hosts without internet access."""
