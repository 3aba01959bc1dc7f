---
debian: [chrony, nftables, openssh-server, prometheus-node-exporter, sudo]
