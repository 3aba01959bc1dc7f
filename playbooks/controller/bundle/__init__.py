"""Builds the offline package bundle, from which hosts without internet access install their software."""
