title: {zh: 域名区域登记, en: Zone registry}
port: 8081
run: everywhere
needs:
  db: {database: database, size_gb: 5}
  api_key: {secret: generated}
program:
  packages: [pdns-server, pdns-backend-pgsql, postgresql-client]
  files: files
  user: pdns
  units: [pdns.service, pdns-filter.service]
  hooks:
    migrate: {command: [/opt/powerdns/migrate]}
probe:
  # Every path of the API needs the key, which a readiness check does not send.
  ready: /style.css
  headers: {X-API-Key: "{api_key}"}
  write:
    - post: /api/v1/servers/localhost/zones
      json_body:
        name: "{mark}.probe.invalid."
        kind: Native
        rrsets:
          - name: "{mark}.probe.invalid."
            type: TXT
            ttl: 60
            records: [{content: '"mark={mark}"', disabled: false}]
      keep: {zone: id}
  read:
    # The prefix makes the record match, and not only the zone's name.
    - {get: "/api/v1/servers/localhost/zones/{zone}", contains: "mark={mark}"}
  cleanup:
    - {delete: "/api/v1/servers/localhost/zones/{mark}.probe.invalid."}
