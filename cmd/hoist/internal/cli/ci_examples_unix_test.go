//go:build unix

package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/internal/testsupport/issuertest"
)

// ciPlatforms has the runner of each example.
var ciPlatforms = map[string]func(*ciRunner, ciEvent) ciResult{"github": (*ciRunner).runGitHub, "gitlab": (*ciRunner).runGitLab}

func readFile(t *testing.T, path ...string) string {
	data, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return string(data)
}

// bindingsIn returns the workloads_file of an example, with the address of the runner's issuer.
func (r *ciRunner) bindingsIn(folder string) string {
	return strings.NewReplacer("platform: github", "platform: github\n    issuer: "+r.issuer.URL, "https://gitlab.com", r.issuer.URL).
		Replace(readFile(r.t, folder, "workloads.yaml"))
}

// usePipelineIn loads the pipeline of an example, with the address of the servers.
func (r *ciRunner) usePipelineIn(folder, address string) {
	hoisttest.WaitFor(r.t, "the bindings", func() bool { return strings.Contains(mustRun(r.t, "token", "list"), "workload:") })
	hoisttest.Setenv(r.t, "HOIST_ENV", "production")
	r.pipeline = strings.Replace(readFile(r.t, folder, "flags.yml"), "HOIST_ADDR: "+issuertest.Audience, "HOIST_ADDR: "+address, 1)
	require.Contains(r.t, r.pipeline, address)
}

// startWorkloadServer starts a server with a workloads_file, and uses its bootstrap token.
func startWorkloadServer(t *testing.T, bindings string) (url string) {
	isolateConfig(t)
	url, _ = hoisttest.StartServer(t, "--workloads-file", writeTempFile(t, "workloads.yaml", bindings))
	hoisttest.WaitFor(t, "the first token", func() bool {
		got := runHoist(t, "token", "bootstrap")
		useToken(t, strings.TrimSpace(got.Stdout))
		return got.Code == 0
	})
	return url
}

// startReleasedPipeline starts a server for a pipeline that was copied from the previous release, after the upgrade step of the changelog.
func startReleasedPipeline(t *testing.T, platform string) *ciRunner {
	r, folder := newCIRunner(t), filepath.Join("testdata/pipelines-a90cfae", platform)
	bindings := strings.Replace(r.bindingsIn(folder), "    bindings:", "    logins: {ann: ann@example.com}\n    bindings:", 1)
	r.usePipelineIn(folder, startWorkloadServer(t, bindings))
	r.isReleased = true
	createToken(t, "ann@example.com", "approver")
	return r
}

// commitFlag commits a flag to a branch, and returns the event of the push.
func (r *ciRunner) commitFlag(branch, key, variant string) ciEvent {
	r.git(r.origin, "checkout", "-B", branch)
	require.NoError(r.t, os.MkdirAll(filepath.Join(r.origin, "flags"), 0o700))
	require.NoError(r.t, os.WriteFile(filepath.Join(r.origin, "flags", key+".yaml"),
		fmt.Appendf(nil, "flags: [{key: %s, type: boolean, enabled: true, default: %q}]", key, variant), 0o600))
	r.git(r.origin, "add", ".")
	r.git(r.origin, "commit", "-m", key+" serves "+variant)
	return ciEvent{kind: "push", branch: branch, commit: r.git(r.origin, "rev-parse", "HEAD")}
}

func TestCIExamples_ReleasedPipelinesFollowMainBranch_Long(t *testing.T) {
	for platform, runPipeline := range ciPlatforms {
		t.Run(platform, func(t *testing.T) {
			t.Parallel()
			r := startReleasedPipeline(t, platform)
			run := func(e ciEvent, code int) ciResult {
				t.Helper()
				result := runPipeline(r, e)
				require.Equal(t, code, result.code, result.log)
				return result
			}
			applyOnlyRequest := func() {
				t.Helper()
				open := listOpenRequests(t)
				require.Len(t, open, 1)
				mustRun(t, "change", "approve", open[0])
				hoisttest.WaitFor(t, "the approval applies the request", func() bool { return len(listOpenRequests(t)) == 0 })
			}
			served := func(key string) string {
				return strings.Fields(strings.Split(mustRun(t, "eval", key), "\n")[1])[2]
			}

			first := r.commitFlag("main", "checkout", "on")
			require.Regexp(t, `go install github.com/hoistflags/hoist/cmd/hoist@v\d`, run(first, 0).log)
			applyOnlyRequest()
			require.Equal(t, "on", served("checkout"))

			// Two quick merges, whose jobs start in the wrong order.
			older, newer := r.commitFlag("main", "checkout", "off"), r.commitFlag("main", "search", "on")
			merge := run(newer, 0)
			require.NotContains(t, merge.log, "go install", "hoist is cached")
			request := listOpenRequests(t)
			require.NotEmpty(t, merge.group)
			require.Equal(t, merge.group, run(older, 0).group)
			require.Equal(t, request, listOpenRequests(t))
			applyOnlyRequest()
			require.Equal(t, []string{"off", "on"}, []string{served("checkout"), served("search")})

			// A re-run of an old job requests nothing.
			run(first, 0)
			require.Empty(t, listOpenRequests(t))

			// A second merge replaces the open request, and the revert of both merges cancels it.
			run(r.commitFlag("main", "checkout", "on"), 0)
			request = listOpenRequests(t)
			reverted := r.commitFlag("main", "search", "off")
			run(reverted, 0)
			require.Len(t, listOpenRequests(t), 1)
			require.NotEqual(t, request, listOpenRequests(t))
			nightly := ciEvent{kind: "schedule", branch: "main", commit: reverted.commit}
			require.NotEqual(t, merge.group, run(nightly, 0).group, "a nightly run must not replace a waiting merge")
			require.Empty(t, r.git(r.origin, "branch", "--list", "flags-drift"), "an export would revert the open request")
			r.git(r.origin, "revert", "--no-edit", "HEAD", "HEAD~")
			nightly.commit = r.git(r.origin, "rev-parse", "HEAD")
			run(ciEvent{kind: "push", branch: "main", commit: nightly.commit}, 0)
			require.Empty(t, listOpenRequests(t))
			run(nightly, 0)

			// The nightly run proposes drift, without the items and the user keys that the files lack.
			mustRun(t, "env", "policy", "--protected=false")
			mustRunLine(t, "flag create private")
			mustRunLine(t, "flag target search on customer@example.com")
			mustRunLine(t, "flag disable search")
			proposed := run(nightly, 0).log + run(nightly, 0).log
			require.Equal(t, map[string]int{"github": 1}[platform], strings.Count(proposed, "gh pr create"))
			exported := r.git(r.origin, "diff", "main", "flags-drift")
			require.Contains(t, exported, "enabled: false")
			require.NotRegexp(t, "private|customer", exported)
			mustRunLine(t, "flag enable search")
			r.git(r.origin, "merge", "flags-drift")
			run(ciEvent{kind: "push", branch: "main", commit: r.git(r.origin, "rev-parse", "HEAD")}, 0)
			require.Empty(t, listOpenRequests(t), "the export neither repeats the disable nor removes the target")
			r.git(r.origin, "checkout", "flags-drift~", "--", "flags")
			mustRunLine(t, "flag disable search")
			r.git(r.origin, "commit", "-m", "enable search")
			conflicting := ciEvent{kind: "push", branch: "main", commit: r.git(r.origin, "rev-parse", "HEAD")}
			require.Contains(t, run(conflicting, failure.ExitConflict).log, "flag search was changed")

			// That conflict is not exported, and fails no review of another item.
			conflicting.kind = "schedule"
			require.Contains(t, run(conflicting, 0).log, "kept an edit that was not applied")
			require.Empty(t, r.git(r.origin, "branch", "--list", "flags-drift"))
			other := r.commitFlag("other", "checkout", "on")
			other.kind = "review"
			require.Contains(t, run(other, 0).log, "not caused by these edits: flag search")
			same := r.commitFlag("other", "search", "off")
			same.kind = "review"
			require.Contains(t, run(same, failure.ExitFailed).log, "the files would undo that")
			r.git(r.origin, "checkout", "main")
			mustRunLine(t, "flag enable search")
			mustRun(t, "env", "policy", "--protected")

			// A review shows the differences. A fork's files are only validated.
			review := r.commitFlag("feature", "wishlist", "on")
			review.kind = "review"
			require.Contains(t, run(review, 0).log, "wishlist")
			if platform == "gitlab" { // GitHub checks out the merged result itself
				r.git(r.origin, "checkout", "main")
				run(r.commitFlag("main", "taxes", "on"), 0)
				applyOnlyRequest()
				require.NotContains(t, run(review, 0).log, "- flag taxes", "the branch began before that merge")
			}
			review.fork = true
			require.NotContains(t, run(review, 0).log, "wishlist")
			invalid := r.commitFlag("feature", "wishlist", "typo")
			invalid.kind, invalid.fork = "review", true
			require.Contains(t, run(invalid, failure.ExitFailed).log, "typo")

			// A review that edits the pipeline cannot write.
			r.pipeline = strings.Replace(r.pipeline, "hoist validate flags --allow-external", "hoist flag kill search -e production", 1)
			run(review, map[string]int{"github": failure.ExitFailed, "gitlab": failure.ExitDenied}[platform])
			review.fork = false
			require.Contains(t, run(review, failure.ExitDenied).log, "viewer")
			require.Equal(t, "on", served("search"))
			require.Empty(t, listOpenRequests(t))
		})
	}
}
