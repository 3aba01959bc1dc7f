"""Builds the offline package bundle for hosts without internet access, on a machine that has it."""
