---
debian: [haproxy]
