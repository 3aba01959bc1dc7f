---
backup_server: false
backup_stanzas: []
backup_repositories: "{{ [backup_repository] if backup_repository is defined else [] }}"
backup_keep_full: 2
backup_schedule_full: Sun *-*-* 01:30
backup_schedule_incremental: "*-*-* 02:30"
backup_port: 8432
backup_data_dir: "{{ base_release.postgresql_data }}"
backup_home: /var/lib/pgbackrest/sealed
backup_queue_max: 16GiB
backup_processes: 2
backup_metrics_dir: /var/lib/prometheus/node-exporter
backup_scratch: /var/lib/govcloud-restore
backup_packages: []
