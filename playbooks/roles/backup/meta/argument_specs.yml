---
argument_specs:
  main:
    short_description: Database backups in another city
    options:
      backup_address: {type: str, required: true, description: The address pgBackRest's server listens at.}
      backup_server: {type: bool, default: false, description: Whether this host keeps backups.}
      backup_packages: {type: list, elements: str, default: [], description: The packages of the extensions that a restored copy needs.}
      backup_stanzas:
        type: list
        elements: dict
        default: []
        description: The clusters whose backups this host keeps.
        options:
          name: {type: str, required: true, description: The cluster's name.}
          family: {type: list, elements: str, description: "The clusters of its service, whose WAL its servers may fetch."}
          days: {type: int, description: The point-in-time recovery window in days; replaces backup_keep_full.}
          full_backup: {type: str, choices: [daily], description: How old its last full backup may be; weekly when left out.}
          schedule_full: {type: str, description: Replaces backup_schedule_full.}
          processes: {type: int, description: Files that a backup copies at once.}
          hosts:
            type: list
            elements: dict
            required: true
            description: Its servers.
            options:
              name: {type: str, required: true, description: The host's name.}
              address: {type: str, required: true, description: Its address.}
      backup_stanza: {type: str, description: The cluster this database host belongs to.}
      backup_repository:
        type: dict
        description: The host that keeps this database's backups.
        options:
          name: {type: str, required: true, description: The host's name.}
          address: {type: str, required: true, description: Its address.}
      backup_repositories: {type: list, elements: dict, description: "All backup repository hosts: name and address."}
      backup_keep_full: {type: int, default: 2, description: "Full backups to keep, each with its differential backups and WAL."}
      backup_schedule_full: {type: str, default: "Sun *-*-* 01:30", description: When full backups are made (systemd calendar).}
      backup_schedule_incremental: {type: str, default: "*-*-* 02:30", description: When differential backups are made.}
      backup_port: {type: int, default: 8432, description: The port of pgBackRest's server.}
      backup_data_dir: {type: path, description: The data directory of the databases.}
      backup_home: {type: path, default: /var/lib/pgbackrest/sealed, description: Where backups are kept.}
      backup_passphrase: {type: str, no_log: true, description: The encryption passphrase; required on repository hosts.}
      backup_queue_max:
        type: str
        default: 16GiB
        description: WAL queued for an unreachable repository; beyond it, that archive has a gap.
      backup_processes: {type: int, default: 2, description: WAL files that are sent to a repository at once.}
      backup_metrics_dir:
        type: path
        default: /var/lib/prometheus/node-exporter
        description: The folder from which the node exporter reads the backup metrics.
      backup_scratch: {type: path, default: /var/lib/govcloud-restore, description: The folder for test restores.}
