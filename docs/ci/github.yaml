# Copy to .github/workflows/govcloud.yaml. What to set: docs/how-to/check-changes.md of govcloud.
name: govcloud
on: pull_request
permissions:
  contents: read
  pull-requests: write    # the comment
  security-events: write  # findings at their lines
jobs:
  topology:
    runs-on: ubuntu-latest
    env:
      TOPOLOGY: topology/mycity.yaml  # a file or a folder
      BASE: HEAD^1                    # GitHub checks out the merge: this is what it is merged into
      GOVCLOUD_SOURCE: ${{ vars.GOVCLOUD_SOURCE }}
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 2}
      - uses: actions/setup-python@v5
        with: {python-version: "3.15"}
      - uses: actions/cache@v4
        with: {path: ~/.cache/pip, key: "govcloud-${{ vars.GOVCLOUD_SOURCE }}"}
      - name: install
        run: command -v govcloud || pip install --no-compile "${GOVCLOUD_SOURCE:?set this variable, see docs/how-to/check-changes.md}"
      - name: judge
        run: |
          mkdir -p govcloud-report
          code=0
          govcloud assess "$TOPOLOGY" --base "$BASE" --output govcloud-report/assess.sarif --output govcloud-report/assess.md || code=$?
          govcloud validate "$TOPOLOGY" --base "$BASE" --strict --output govcloud-report/validate.sarif --output govcloud-report/validate.md || code=$?
          {
            echo "<!-- govcloud assess $TOPOLOGY -->"  # identifies the comment in later runs
            sed 1,2d govcloud-report/validate.md || echo "❌ **govcloud could not check this change; see the log of the job**"
            if [ -s govcloud-report/assess.md ]; then
              printf '\n<details><summary>govcloud assess</summary>\n\n'
              sed -e 1,2d -e '3s/^✅ //' govcloud-report/assess.md
              printf '\n</details>\n'
            fi
          } > govcloud-report/comment.md
          cat govcloud-report/comment.md >> "$GITHUB_STEP_SUMMARY"
          exit "$code"
      - name: comment
        # a fork's token may not write
        if: ${{ !cancelled() && github.event.pull_request.head.repo.full_name == github.repository }}
        env:
          GH_TOKEN: ${{ github.token }}
          NUMBER: ${{ github.event.number }}
        run: |
          [ -s govcloud-report/comment.md ] || exit 0
          MARK=$(head -n 1 govcloud-report/comment.md)
          export MARK
          id=$(gh api --paginate "repos/$GITHUB_REPOSITORY/issues/$NUMBER/comments" --jq '.[] | select(.body | startswith(env.MARK)) | .id' | head -n 1)
          if [ -n "$id" ]; then
            gh api --silent --method PATCH "repos/$GITHUB_REPOSITORY/issues/comments/$id" -F body=@govcloud-report/comment.md
          else
            gh api --silent --method POST "repos/$GITHUB_REPOSITORY/issues/$NUMBER/comments" -F body=@govcloud-report/comment.md
          fi
      - name: findings
        if: ${{ !cancelled() }}
        continue-on-error: true  # a private repository needs code scanning for it
        uses: github/codeql-action/upload-sarif@v3
        with: {sarif_file: govcloud-report}
