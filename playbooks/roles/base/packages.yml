---
debian: [chrony, dbus, nftables, openssh-server, prometheus-node-exporter, sudo]
