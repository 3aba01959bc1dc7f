ready: /api.php?action=query&meta=siteinfo&format=json
timeout: 15s
login:
  - {get: "/api.php?action=query&meta=tokens&type=login&format=json", keep: {login: query.tokens.logintoken}}
  - post: /api.php?action=login&format=json
    form: {lgname: Admin, lgpassword: "{mediawiki_admin_password}", lgtoken: "{login}"}
    contains: Success
write:
  - {get: "/api.php?action=query&meta=tokens&assert=user&format=json", keep: {token: query.tokens.csrftoken}}
  - post: /api.php?action=upload&format=json
    form: {filename: "{mark}.png", text: "{mark}", ignorewarnings: "1", token: "{token}"}
    files: {file: {name: "{mark}.png", content: "{mark}", format: png}}
    contains: Success
read:
  - {get: "/index.php?title=File:{mark}.png&action=raw", contains: "{mark}"}
  - {get: "/images/{mark}.png", contains: "{mark}", counts: file}
cleanup:
  - {get: "/api.php?action=query&meta=tokens&assert=user&format=json", keep: {token: query.tokens.csrftoken}}
  - {post: "/api.php?action=delete&format=json", form: {title: "File:{mark}.png", token: "{token}"}}
