//go:build unix

package cli

import (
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

// startExample starts a server for an example pipeline, whose repository has the shop's files on its main branch.
func startExample(t *testing.T, platform string) shopTeam {
	s, example := shopTeam{newCIRunner(t), ciPlatforms[platform]}, filepath.Join("../../../../examples", platform)
	s.usePipelineIn(example, startWorkloadServer(t, s.bindingsIn(example)))
	for _, environment := range []string{"staging", "production"} {
		require.NoError(t, writeFileInDir(s.origin, "flags/"+environment+"/flags.yaml", shopFiles))
	}
	s.git(s.origin, "add", ".")
	s.git(s.origin, "commit", "-m", "Add the flags")
	require.Regexp(t, `go install github.com/hoistflags/hoist/cmd/hoist@v\d`, s.run("push", "main", 0).log)
	return s
}

// commitEdit commits an edit of production's file to a branch that starts at main, and returns the event of the push.
func (s shopTeam) commitEdit(branch, before, after string) ciEvent {
	s.git(s.origin, "checkout", "-B", branch, "main")
	flagFile{s.t, filepath.Join(s.origin, "flags", "production", "flags.yaml")}.replace(before, after)
	s.git(s.origin, "commit", "--all", "-m", "Edit production")
	s.git(s.origin, "checkout", "main")
	return ciEvent{kind: "push", branch: branch, commit: s.git(s.origin, "rev-parse", branch)}
}

func (s shopTeam) runEvent(e ciEvent, code int) ciResult {
	s.t.Helper()
	result := s.runPipeline(s.ciRunner, e)
	require.Equal(s.t, code, result.code, result.log)
	return result
}

func TestCIExamples_LateJobsApplyHeadOfMain_Long(t *testing.T) {
	for platform := range ciPlatforms {
		t.Run(platform, func(t *testing.T) {
			t.Parallel()
			s := startExample(t, platform)
			older, newer := s.commitEdit("main", "value: 5", "value: 6"), s.commitEdit("main", "value: 6", "value: 7")
			merge := s.runEvent(newer, 0)
			require.NotContains(t, merge.log, "go install", "hoist is cached")
			require.NotEmpty(t, merge.group)
			require.Equal(t, merge.group, s.runEvent(older, 0).group)
			requireLimit(t, "7")
			require.NotEqual(t, merge.group, s.run("schedule", "main", 0).group, "a nightly run must not replace a waiting merge")
		})
	}
}

func TestCIExamples_ReviewsCannotWrite_Long(t *testing.T) {
	for platform := range ciPlatforms {
		t.Run(platform, func(t *testing.T) {
			t.Parallel()
			s := startExample(t, platform)
			review := s.commitEdit("feature", "flags:\n", "flags:\n  - {key: wishlist, type: boolean, default: \"on\"}\n")
			review.kind = "review"
			require.Contains(t, s.runEvent(review, 0).log, "wishlist")

			// A fork's files are only validated.
			review.fork = true
			require.NotContains(t, s.runEvent(review, 0).log, "wishlist")
			invalid := s.commitEdit("invalid", `default: "off"`, `default: "typo"`)
			invalid.kind, invalid.fork = "review", true
			require.Contains(t, s.runEvent(invalid, failure.ExitFailed).log, "typo")

			// A review can edit the pipeline itself.
			s.pipeline = strings.Replace(
				s.pipeline,
				`hoist validate "flags/$env" --allow-external`,
				`hoist flag kill checkout -e "$env"`,
				1,
			)
			s.runEvent(review, map[string]int{"github": failure.ExitFailed, "gitlab": failure.ExitDenied}[platform])
			review.fork = false
			require.Contains(t, s.runEvent(review, failure.ExitDenied).log, "viewer")
			require.Equal(t, "true", servedTo(t, "sam", "checkout"))
			require.Empty(t, listOpenRequests(t))
		})
	}
}
