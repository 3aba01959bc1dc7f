---
debian: [etcd-server, etcd-client]
