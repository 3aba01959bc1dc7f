"""Runs an application's containers with Podman, as ordinary units, hooks and jobs of its program."""
