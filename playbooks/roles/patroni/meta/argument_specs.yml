---
argument_specs:
  main:
    short_description: PostgreSQL under Patroni
    options:
      patroni_scope: {type: str, required: true, description: Name of the cluster}
      patroni_name: {type: str, required: true, description: "Name of this node, unique in the cloud"}
      patroni_address: {type: str, required: true, description: Address of this node}
      patroni_etcd: {type: list, elements: dict, required: true, description: "etcd: name and address of each member"}
      patroni_ttl: {type: int, required: true, description: Seconds a lease lasts}
      patroni_loop_wait: {type: int, required: true, description: Seconds between two Patroni loops}
      patroni_retry_timeout: {type: int, required: true, description: Seconds after which etcd counts as unreachable}
      patroni_synchronous: {type: bool, required: true, description: A commit waits for the other site}
      patroni_synchronous_copies: {type: int, description: Number of synchronous standbys}
      patroni_strict: {type: bool, required: true, description: Every commit waits for a second site}
      patroni_other_site: {type: list, elements: str, description: Names of the nodes at the other active site}
      patroni_standby_of: {type: list, elements: dict, required: true, description: "Nodes of the cluster this one streams from: name and address"}
      patroni_standby_slot: {type: str, required: true, description: Slot that the other cluster keeps for this one}
      patroni_slots: {type: list, elements: str, required: true, description: Slots kept for standby clusters}
      patroni_peers: {type: list, elements: dict, required: true, description: "Nodes that may replicate and rewind: name and address"}
      patroni_others: {type: list, elements: dict, description: "The peers that belong to other clusters, which may take over from this one"}
      patroni_shared_etcd: {type: bool, description: "Whether a takeover of another database can force this cluster's etcd"}
      patroni_clients: {type: list, elements: str, required: true, description: Networks that clients come from}
      patroni_packages: {type: list, elements: str, default: [], description: The packages of the databases' extensions and collations}
      patroni_databases: {type: list, elements: dict, required: true, description: "Name, owner, and optional limits, pool_size, collation, time_zone"}
      patroni_memory_mb: {type: int, required: true, description: Memory of the flavor}
      patroni_disk_mb: {type: int, required: true, description: Declared size of the disk that holds the data}
      patroni_vcpus: {type: int, required: true, description: Processors of the flavor}
      patroni_connections: {type: int, description: Connections of each database owner that has no limits of its own}
      patroni_parameters: {type: dict, description: Declared PostgreSQL parameters that each node sets for itself}
      patroni_cluster_parameters: {type: dict, description: Declared PostgreSQL parameters that Patroni shares in etcd}
      patroni_pooler: {type: dict, description: "PgBouncer: mode, clients, pool_size"}
      patroni_passwords: {type: dict, required: true, no_log: true, description: "By name: superuser, replication, rewind, restapi, each owner"}
      patroni_max_connections: {type: int, description: Connections that PostgreSQL accepts}
      patroni_primary_start_timeout: {type: int, description: Seconds a crashed primary may take to recover before another takes over}
      patroni_maximum_lag_bytes: {type: int, description: Maximum lag at which an asynchronous node may be promoted}
      patroni_slot_keep: {type: str, description: Initial limit on the WAL that a slot retains; later derived from free disk space}
      patroni_member_slots_ttl: {type: str, description: How long the slot of an absent member is kept}
      patroni_archives: {type: list, elements: list, description: "Where missed WAL is fetched: pairs of repository host and stanza"}
      patroni_wal_keep: {type: str, description: WAL kept without slots}
      patroni_archive_command: {type: str, description: Archives a WAL file}
      patroni_restore_command: {type: str, description: Fetches a WAL file}
      patroni_archive_timeout: {type: int, description: Seconds after which a partly filled WAL segment is archived}
      patroni_wait_seconds: {type: int, description: Seconds to wait for a node that makes no progress}
      patroni_end_sessions: {type: str, description: Sessions from the network that began before this time are ended}
      patroni_flows: {type: list, elements: dict, description: Data flows that the primary runs}
      patroni_flow_accounts: {type: list, elements: dict, description: "Logins of data flows: user, database and clients"}
