---
debian: [pgbackrest, postgresql-15]
