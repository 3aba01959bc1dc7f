---
debian: [xfsprogs]
