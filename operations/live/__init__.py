"""Keeps the status and the journals of a cloud up to date in the background, for the dashboard."""
