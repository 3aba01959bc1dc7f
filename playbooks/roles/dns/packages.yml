---
debian: [pdns-server, pdns-backend-bind]
