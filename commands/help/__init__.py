"""The help texts of the commands."""
