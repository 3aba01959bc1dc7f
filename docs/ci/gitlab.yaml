# Copy to .gitlab-ci.yml, or include it there. What to set: docs/how-to/check-changes.md of govcloud.
govcloud:
  image: python:3.15
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
  variables:
    TOPOLOGY: topology/mycity.yaml  # a file or a folder
    GIT_DEPTH: "0"
    PIP_CACHE_DIR: $CI_PROJECT_DIR/.cache/pip
  cache: {key: govcloud, paths: [.cache/pip]}
  script:
    - command -v govcloud || pip install --no-compile "${GOVCLOUD_SOURCE:?set this variable, see docs/how-to/check-changes.md}"
    - BASE=${CI_MERGE_REQUEST_TARGET_BRANCH_SHA:-$CI_MERGE_REQUEST_DIFF_BASE_SHA}
    - |
      mkdir -p govcloud-report
      code=0
      govcloud assess "$TOPOLOGY" --base "$BASE" --output govcloud-report/assess.xml --output govcloud-report/assess.md || code=$?
      govcloud validate "$TOPOLOGY" --base "$BASE" --strict --output govcloud-report/validate.xml --output govcloud-report/validate.md || code=$?
      {
        echo "<!-- govcloud assess $TOPOLOGY -->"  # identifies the comment in later runs
        sed 1,2d govcloud-report/validate.md || echo "❌ **govcloud could not check this change; see the log of the job**"
        if [ -s govcloud-report/assess.md ]; then
          printf '\n<details><summary>govcloud assess</summary>\n\n'
          sed -e 1,2d -e '3s/^✅ //' govcloud-report/assess.md
          printf '\n</details>\n'
        fi
      } > govcloud-report/comment.md
      exit "$code"
  after_script:
    - |
      cd govcloud-report && [ -s comment.md ] && [ -n "$GITLAB_TOKEN" ] || exit 0
      notes=$CI_API_V4_URL/projects/$CI_MERGE_REQUEST_PROJECT_ID/merge_requests/$CI_MERGE_REQUEST_IID/notes
      mine='import json, sys; print(*[n["id"] for n in json.load(sys.stdin) if n["body"].startswith(sys.argv[1])][:1])'
      id=$(curl -sSf -H "PRIVATE-TOKEN: $GITLAB_TOKEN" "$notes?per_page=100&sort=asc" | python3 -c "$mine" "$(head -n 1 comment.md)")
      curl -sSf -o /dev/null -X "$([ -n "$id" ] && echo PUT || echo POST)" -H "PRIVATE-TOKEN: $GITLAB_TOKEN" --data-urlencode body@comment.md "$notes${id:+/$id}"
  artifacts:
    when: always
    expose_as: what the change breaks
    paths: [govcloud-report/]
    reports: {junit: govcloud-report/*.xml}
