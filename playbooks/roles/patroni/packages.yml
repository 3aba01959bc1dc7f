---
debian: ["postgresql-{postgresql}", "postgresql-{postgresql}-pgaudit", iputils-ping, pgbackrest, python3-venv]
python: ["patroni[etcd3]>=4.1", "psycopg[binary]>=3.2"]
with_pooler: [pgbouncer]
