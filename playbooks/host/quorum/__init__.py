"""Runs an etcd member: its membership, its access filter and the watch of its disk."""
