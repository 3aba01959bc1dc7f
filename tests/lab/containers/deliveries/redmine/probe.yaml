ready: /login
timeout: 10s
headers: {X-Redmine-API-Key: "{redmine_api_key}"}
write:
  - post: "/uploads.json?filename={mark}.bin"
    body: "{mark}"
    body_format: binary
    keep: {file: upload.id, token: upload.token}
  - post: /issues.json
    json_body: {issue: {project_id: inbox, subject: "{mark}", uploads: [{token: "{token}"}]}}
    keep: {id: issue.id}
read:
  - {get: "/issues/{id}.json", contains: "{mark}"}
  - {get: "/attachments/download/{file}", contains: "{mark}", counts: file}
cleanup:
  - get: "/issues.json?project_id=inbox&status_id=*&limit=1&subject=~{mark}"
    contains: "{mark}"
    keep: {id: issues.0.id}
  - {delete: "/issues/{id}.json"}
