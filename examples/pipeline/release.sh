#!/bin/sh
# One step of a build: roll the change out and go red when its canary fails. HOIST_ADDR says where.
# The job signs in through a binding of workloads.yaml: set HOIST_GITHUB_AUDIENCE in GitHub Actions, or HOIST_ID_TOKEN in GitLab CI.
# The pipelines in examples/github and examples/gitlab show both, and how to install hoist.
# The start is a change request, which its last approval applies. The timeout includes the wait for that approval.
#   ./release.sh examples/pipeline/checkout.yaml
set -u
record=$(hoist rollout start -f "$1" --change "Release $1" --auto-apply --wait --timeout "${TIMEOUT:-2h}")
code=$?
printf '%s\n' "$record"   # what happened, for the archive of the build
case $code in
  0)  echo "released" >&2 ;;
  6)  echo "the canary failed and was rolled back" >&2 ;;
  7)  echo "timed out; the rollout continues" >&2 ;;
  10) echo "the rollout waits for a person" >&2 ;;
esac
exit $code
