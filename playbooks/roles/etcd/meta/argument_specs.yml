---
argument_specs:
  main:
    short_description: An etcd member
    options:
      etcd_name: {type: str, required: true, description: "Name of this member, unique in its cluster"}
      etcd_address: {type: str, required: true, description: Address of this member}
      etcd_cluster: {type: str, required: true, description: Name of the cluster}
      etcd_members:
        type: list
        elements: dict
        required: true
        description: Every member of the cluster, this one too
        options:
          name: {type: str, required: true, description: Name of the member}
          address: {type: str, required: true, description: Address of the member}
      etcd_heartbeat_ms: {type: int, required: true, description: Interval of the leader's heartbeats}
      etcd_election_ms: {type: int, required: true, description: Election timeout}
      etcd_data_dir: {type: path, description: Where the member keeps its data}
      etcd_client_port: {type: int, description: Port for clients}
      etcd_peer_port: {type: int, description: Port for members}
      etcd_metrics_port: {type: int, description: Loopback port of health and metrics}
      etcd_compaction_retention: {type: str, description: How long etcd keeps old revisions before compaction}
      etcd_quota_bytes: {type: int, description: Size at which etcd refuses writes}
      etcd_wait_seconds: {type: int, description: How long a member may take to answer}
      etcd_ca: {type: str, description: The CAs that clients and peers are checked against}
      etcd_clients: {type: list, elements: str, required: true, description: Addresses of the hosts that may reach its ports}
      etcd_filter_port: {type: int, description: Port of the access filter}
      etcd_accounts:
        type: list
        elements: dict
        required: true
        description: The permissions of the clients that are not etcd members
        options:
          hosts: {type: list, elements: str, required: true, description: Common names of the hosts' certificates}
          read: {type: list, elements: str, required: true, description: Prefixes of the keys that they may only read}
          write: {type: list, elements: str, required: true, description: Prefixes of the keys that they may read and write}
