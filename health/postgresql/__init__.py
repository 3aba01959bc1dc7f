"""The status view of a PostgreSQL cluster, and health rules that `health.kinds.postgresql` applies to it."""
