---
argument_specs:
  main:
    short_description: A replicated S3 store
    options:
      object_store_cluster: {type: str, required: true, description: "Part of every object's hash: it must never change."}
      object_store_port: {type: int, required: true, description: The port of S3 over TLS.}
      object_store_peer_ports: {type: dict, required: true, description: "The ports between the servers, by purpose."}
      object_store_path: {type: path, required: true, description: Where the objects are.}
      object_store_quorum: {type: int, required: true, description: How many replicas must acknowledge a write.}
      object_store_servers:
        type: list
        elements: dict
        required: true
        description: "All servers: name, address, site, the replica that each helps to hold, and its loopback address in the ring."
      object_store_databases:
        type: list
        elements: dict
        default: []
        description: "At a DR site, the database hosts whose promotion marks a takeover: name, Patroni's endpoint, and its local tunnel."
      object_store_buckets: {type: dict, required: true, description: The bucket that is created for each account.}
      object_store_quotas: {type: dict, default: {}, description: "The limit in bytes of each application's account; 0 for none."}
      object_store_history: {type: dict, default: {}, description: "The days and bytes of history that each application's account keeps."}
      object_store_folder_accounts: {type: list, elements: str, default: [], description: The accounts that are mounted as folders.}
      object_store_keys: {type: dict, required: true, description: The secret key of each account; secret.}
      object_store_reserve_percent: {type: int, default: 5, description: The share of the disk that objects leave free for backups.}
