---
only_with: mysql
# The vendor's archive needs the three libraries.
debian: ["{libaio}", libncurses6, libnuma1, python3-pymysql, restic, tzdata, xz-utils, zstd]
