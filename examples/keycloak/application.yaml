title: {en: Keycloak, zh: Keycloak 统一身份认证}
run: one
port: 8080
needs:
  db: {database: database, size_gb: 5}
  admin_password: {secret: generated}
  probe_secret: {secret: generated}
program:
  packages: [default-jre-headless]
  artifacts:
    - url: https://repo.maven.apache.org/maven2/org/keycloak/keycloak-quarkus-dist/26.7.3/keycloak-quarkus-dist-26.7.3.tar.gz
      sha256: 77657f30b7e90d70f727712ce1c967f430fd6a5e9f458d32d8c6df0635345f47
      to: /opt/keycloak
      unpack: true
  files: files
  user: keycloak
  units: [keycloak.service]
  start_timeout: 10m
  hooks:
    install:
      command: [runuser, -u, keycloak, --, env, "JAVA_OPTS_APPEND=-XX:TieredStopAtLevel=1", /opt/keycloak/bin/kc.sh, build, --db=postgres]
probe:
  ready: /realms/master
  timeout: 10s
  headers: {Authorization: "Bearer {token}"}
  login:
    - post: /realms/master/protocol/openid-connect/token
      form: {grant_type: client_credentials, client_id: probe, client_secret: "{probe_secret}"}
      keep: {token: access_token}
  write:
    - post: /admin/realms/master/groups
      json_body: {name: "{mark}"}
      keep: {id: "header:Location:last"}
  read:
    # A search reads the database, whereas a request by ID could be answered from Keycloak's cache.
    - {get: "/admin/realms/master/groups?exact=true&search={mark}", contains: "{mark}"}
  cleanup:
    - {get: "/admin/realms/master/groups?exact=true&search={mark}", contains: "{mark}", keep: {id: 0.id}}
    - {delete: "/admin/realms/master/groups/{id}"}
