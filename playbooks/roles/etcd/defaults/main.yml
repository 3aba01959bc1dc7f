---
# A member starts without data only if it is new or has lost them: see host/quorum/etcd_member.py.
etcd_data_dir: "/var/lib/etcd/{{ etcd_cluster }}"
etcd_client_port: 2379
etcd_peer_port: 2380
# nftables redirects the clients to the access filter on this port, so no security group has to open it.
etcd_filter_port: 2378
# Plain HTTP on loopback only: health and metrics, no keys.
etcd_metrics_port: 2381
# Revisions older than this are dropped; Patroni writes about one a second.
etcd_compaction_retention: 1h
etcd_quota_bytes: 2147483648
etcd_wait_seconds: 60
etcd_ca: "{{ base_ca }}"
