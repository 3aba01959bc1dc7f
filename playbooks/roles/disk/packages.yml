---
debian: [rsync, xfsprogs]
