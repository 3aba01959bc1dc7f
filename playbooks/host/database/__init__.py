"""Runs a PostgreSQL server under Patroni: its start, repair, databases and the limits of its tenants."""
