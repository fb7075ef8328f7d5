# Applies the folder "flags" to production. Copy this file to .github/workflows/flags.yml, and set the three variables in env.
# workloads.yaml has the bindings with which the job signs in. In the repository's settings, allow GitHub Actions to create pull requests.
name: flags
on:
  pull_request:
    paths: ["flags/**", .github/workflows/flags.yml]
  push:
    branches: [main]
    paths: ["flags/**", .github/workflows/flags.yml]
  schedule:
    - cron: "0 5 * * *"

env:
  HOIST_VERSION: v1.0.0 # the tag or commit that your servers run
  HOIST_ADDR: https://flags.example.com
  HOIST_GITHUB_AUDIENCE: https://flags.example.com

# Merges are applied one at a time. GitHub keeps only one waiting run per group, so other events must not share the group of the merges.
concurrency:
  group: flags-${{ github.event_name }}-${{ github.ref }}

jobs:
  flags:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions: {contents: write, id-token: write, pull-requests: write}
    defaults:
      run: {shell: bash}
    steps:
      # With ref, a late or repeated run gets the head of the branch instead of the commit that started the run.
      - uses: actions/checkout@v5
        with:
          ref: ${{ github.ref }}
          fetch-depth: 2 # a pull request is checked out as a merge, whose first parent is the target branch

      - id: cache
        uses: actions/cache@v4
        with:
          path: ~/.hoist-bin
          key: hoist-${{ env.HOIST_VERSION }}-${{ runner.os }}-${{ runner.arch }}
      - if: steps.cache.outputs.cache-hit != 'true'
        uses: actions/setup-go@v6
        with: {go-version: "1.27", cache: false}
      - name: Install hoist
        if: steps.cache.outputs.cache-hit != 'true'
        run: CGO_ENABLED=0 GOBIN="$HOME/.hoist-bin" go install "github.com/hoistflags/hoist/cmd/hoist@$HOIST_VERSION"
      - name: Add hoist to the PATH
        run: echo "$HOME/.hoist-bin" >> "$GITHUB_PATH"

      - name: Validate the files
        run: hoist validate flags --allow-external

      # A pull request from a fork gets no ID token, so it is only validated.
      - name: Comment with the differences
        if: github.event_name == 'pull_request' && github.event.pull_request.head.repo.full_name == github.repository
        env:
          GH_TOKEN: ${{ github.token }}
          PULL_REQUEST: ${{ github.event.number }}
        run: |
          code=0
          hoist diff flags -e production --prune --keep-drift --base HEAD^ -o markdown > "$RUNNER_TEMP/comment.md" || code=$?
          if [ -s "$RUNNER_TEMP/comment.md" ]; then gh pr comment "$PULL_REQUEST" --body-file "$RUNNER_TEMP/comment.md"; fi
          [ "$code" -eq 0 ] || [ "$code" -eq 8 ] # 8: there are differences, and they can be applied

      - name: Request the changes
        if: github.event_name == 'push'
        run: |
          hoist apply flags -e production --prune --keep-drift --change "Flag files" --auto-apply --supersede \
            --comment "$(git rev-parse HEAD)"

      # One pull request, on the branch flags-drift, follows the edits that were made outside git.
      - name: Propose the drift
        if: github.event_name == 'schedule'
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          code=0
          hoist export -f flags -e production --existing || code=$?
          if [ "$code" -eq 5 ]; then exit 0; fi # the files have edits that wait for approval
          [ "$code" -eq 0 ] || exit "$code"
          if git diff --quiet -- flags; then
            git push origin --delete flags-drift 2> /dev/null || true # closes a pull request that is no longer needed
            exit 0
          fi
          git -c user.name=hoist -c user.email=hoist@example.com commit -m "Update the flag files from production" -- flags
          git push --force origin HEAD:refs/heads/flags-drift
          open=$(gh pr list --head flags-drift --json number --jq '.[].number')
          if [ -z "$open" ]; then
            gh pr create --head flags-drift --title "Update the flag files from production" --body "These edits were made outside git."
          fi
