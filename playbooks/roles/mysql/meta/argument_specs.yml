---
argument_specs:
  main:
    short_description: MySQL with Group Replication
    options:
      mysql_members: {type: list, elements: dict, required: true, description: "Name and address of each member, those at active sites first."}
      mysql_packages: {type: list, elements: str, required: true, description: The checksums of the server's packages in the bundle.}
      mysql_libaio: {type: str, required: true, description: "The package of libaio, whose name depends on Debian's release."}
      mysql_databases: {type: list, elements: dict, required: true, description: "Name, user, connections, size_mb and generated_keys of each database."}
      mysql_needs_second_site: {type: bool, required: true, description: Whether a commit waits until a second site has it on disk.}
      mysql_options: {type: dict, required: true, description: The server options that the topology decides.}
      mysql_backup: {type: dict, required: true, description: "The object store's servers, account and bucket, and the days to keep; empty without a store."}
      database_passwords: {type: dict, required: true, description: "The passwords of each database service, by account."}
      database_time_zones: {type: dict, description: "The time zone that each service was deployed with, which overrides that in mysql_options."}
      backup_passphrase: {type: str, description: The key that encrypts the backups; required unless mysql_backup is empty.}
