"""The programs of a MySQL host: the agent of its group member, its accounts, backups and restores."""
