---
only_with: mysql
debian: [python3-pymysql, restic, xz-utils, zstd]
