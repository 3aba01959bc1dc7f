"""The audit trail of a database host: logins, privilege changes and schema changes."""
