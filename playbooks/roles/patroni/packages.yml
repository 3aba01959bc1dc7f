---
debian: [postgresql-15, postgresql-client-15, pgbackrest, python3-venv]
python: ["patroni[etcd3]>=4.1", "psycopg[binary]>=3.2"]
