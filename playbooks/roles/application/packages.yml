---
only_with: application
debian: [e2fsprogs, haproxy, python3-jinja2, python3-psycopg, s3fs, tzdata]
