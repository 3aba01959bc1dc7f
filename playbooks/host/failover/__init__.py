"""Moves the leader lease away from a lost or stalled primary, and routes clients to the lease holder."""
