---
only_with: mysql
debian: [python3-pymysql, restic, tzdata, xz-utils, zstd]
