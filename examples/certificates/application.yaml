title: {zh: 电子证照申办, en: Electronic certificates}
port: 8000
run: everywhere
needs:
  db: {database: database, size_gb: 5}
  scans: {folder: /srv/certificates/scans, store: objects, size_gb: 10}
program:
  packages:
    [python3-hypercorn, python3-jinja2, python3-multipart, python3-psycopg, python3-psycopg-pool, python3-starlette]
  files: files
  user: certificates
  units: [certificates.service]
probe:
  ready: /health
  write:
    - post: /api/applications
      json_body: {kind: residence, applicant: govcloud probe, key: "{mark}"}
      keep: {number: receipt}
  read:
    # A receipt shows its key only to a client that sends the right one.
    - {get: "/api/receipts/{number}?key={mark}", contains: "{mark}"}
  cleanup:
    # The API deletes nothing, because it has no accounts.
    - {sql: "DELETE FROM applications WHERE client_key = {mark}"}
