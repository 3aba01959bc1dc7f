---
debian: [pgbackrest, "postgresql-{postgresql}"]
