//go:build unix

package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
)

const shopFiles = `segments:
  - {key: beta}
  - {key: staff, include: [sam]}
flags:
  - {key: limit, kind: config, type: number, value: 5}
  - key: checkout
    type: boolean
    enabled: true
    default: "off"
    rules:
      - {id: early, if: [{operator: segment, values: [beta, staff]}], then: "on"}
`

// shopTeam works with an example pipeline. Its repository has a folder for each environment.
type shopTeam struct {
	*ciRunner
	runPipeline func(*ciRunner, ciEvent) ciResult
}

func (s shopTeam) run(kind, branch string, code int) ciResult {
	s.t.Helper()
	result := s.runEvent(ciEvent{kind: kind, branch: branch, commit: s.git(s.origin, "rev-parse", branch)}, code)
	require.True(s.t, kind == "schedule" || !result.mayPush, "only the nightly job may write to the repository")
	return result
}

// propose commits an edit of an environment's file to a new branch, and returns the log of its review.
func (s shopTeam) propose(environment, before, after string) string {
	s.t.Helper()
	s.git(s.origin, "checkout", "-B", "edit", "main")
	flagFile{s.t, filepath.Join(s.origin, "flags", environment, "flags.yaml")}.replace(before, after)
	s.git(s.origin, "commit", "--all", "-m", "Edit "+environment)
	s.git(s.origin, "checkout", "main")
	return s.run("review", "edit", 0).log
}

// merge merges a branch that bob has approved, and returns the log of the apply. The merge needs no further approval.
func (s shopTeam) merge(branch string) string {
	s.t.Helper()
	s.git(s.origin, "merge", "--no-ff", branch, "-m", "Merge\n\nSee merge request acme/billing!7\n\nApproved-by: bob")
	log := s.run("push", "main", 0).log
	require.NotContains(s.t, log, "change request")
	return log
}

// asApproved runs a command in a change request of production, which bob approves.
func (s shopTeam) asApproved(bob, line string) {
	s.t.Helper()
	id := changeIDPattern.FindStringSubmatch(mustRunLine(s.t, line+" --change Edit --auto-apply"))[1]
	mustRun(s.t, "change", "approve", id, "--yes", "--token", bob)
}

func TestCIExamples_MonthOfWork_Long(t *testing.T) {
	for platform, runPipeline := range ciPlatforms {
		t.Run(platform, func(t *testing.T) {
			s, example := shopTeam{newCIRunner(t), runPipeline}, filepath.Join("../../../../examples", platform)
			bindings := writeTempFile(t, "workloads.yaml", s.bindingsIn(example))
			servers := startThreeServers(t, func(s *processes.Server) {
				s.Variables = append(s.Variables, "HOIST_SERVER__WORKLOADS_FILE="+bindings)
			})
			s.usePipelineIn(example, "http://"+servers[0].HTTP)
			bob := createToken(t, "bob", "approver")

			// The first merge creates the flags in both environments.
			s.git(s.origin, "commit", "--allow-empty", "-m", "Start")
			s.git(s.origin, "checkout", "-b", "first")
			for _, environment := range []string{"staging", "production"} {
				require.NoError(t, writeFileInDir(s.origin, "flags/"+environment+"/flags.yaml", shopFiles))
			}
			s.git(s.origin, "add", ".")
			s.git(s.origin, "commit", "-m", "Add the flags")
			s.git(s.origin, "checkout", "main")
			require.Equal(t, 2, strings.Count(s.run("review", "first", 0).log, "+ flag checkout"))
			s.merge("first")
			require.Equal(t, "true", servedTo(t, "sam", "checkout"))
			commit := s.git(s.origin, "rev-parse", "main")
			require.Regexp(t, `commit `+commit[:12]+`, pushed by ann.*commit `+commit+`.*request \S*7.*: bob`,
				mustRun(t, "audit", "export", "-o", "csv"))
			mustFail(t, failure.ExitConflict, "protected", "flag", "set", "limit", "--value", "6")

			// A hotfix, two new customers and a new colleague outlast a merge, whose review names the drift of its own item.
			hotfix := writeTempFile(t, "flags.yaml", strings.Replace(shopFiles, "value: 5", "value: 30", 1))
			s.asApproved(bob, "apply "+hotfix)
			s.asApproved(bob, "segment add beta globex")
			s.asApproved(bob, "flag target checkout on acme")
			s.asApproved(bob, "segment add staff tina")
			require.Regexp(t, `segment staff was changed by .* kept.*tina`, s.propose("production", "[sam]", "[sue]"))
			s.merge("edit")
			requireLimit(t, "30")

			// In an incident, a merge ends no kill, and the freeze stops only a merge that gives a user a feature.
			mustRunLine(t, "flag kill checkout --reason charges")
			mustRunLine(t, "env freeze --reason incident --for 1h")
			s.propose("production", `default: "off"`, `default: "on"`)
			s.git(s.origin, "merge", "edit")
			s.run("push", "main", 0)
			require.Len(t, listOpenRequests(t), 1)
			s.run("schedule", "main", 0)
			require.Empty(t, s.git(s.origin, "branch", "--list", "flags-drift"), "an export would revert the open request")
			s.git(s.origin, "revert", "--no-edit", "HEAD")
			s.run("push", "main", 0)
			require.Empty(t, listOpenRequests(t))
			require.Equal(t, "false", servedTo(t, "sue", "checkout"))
			mustRunLine(t, "env unfreeze")
			s.asApproved(bob, "flag unkill checkout")

			// A flag is written once, for staging, and promoted.
			s.propose("staging", "flags:\n", "flags:\n  - {key: search, type: boolean, enabled: true, default: \"on\"}\n")
			s.merge("edit")
			id := jsonField(t, mustRun(t, "promotion", "create", "--from", "staging", "--to", "production", "--flag", "search",
				"--validate", "-o", "json"), "promotion", "id")
			mustRun(t, "promotion", "approve", id, "--yes", "--token", bob)
			mustRun(t, "promotion", "execute", id)

			// The nightly pull request has all of that, but no customer's key.
			require.Contains(t, s.run("push", "main", 0).log, "drift is kept")
			s.run("schedule", "main", 0)
			proposed := s.git(s.origin, "diff", "main", "flags-drift")
			for _, text := range []string{"value: 30", "tina", "key: search", "hoist/keys: unmanaged"} {
				require.Regexp(t, `(?m)^\+.*`+text, proposed)
			}
			require.NotRegexp(t, "globex|acme", proposed)
			s.run("review", "flags-drift", 0)
			require.NotContains(t, s.merge("flags-drift"), "warning")

			// Git is true again, and stays so when the next customer is added.
			s.asApproved(bob, "segment add beta initech")
			require.NotContains(t, s.run("push", "main", 0).log, "warning")
			s.run("schedule", "main", 0)
			require.Empty(t, s.git(s.origin, "branch", "--list", "flags-drift"))
			for _, environment := range []string{"staging", "production"} {
				mustRun(t, "diff", filepath.Join(s.origin, "flags", environment), "-e", environment, "--force", "--prune")
			}
			for user, want := range map[string]string{"globex": "true", "acme": "true", "initech": "true", "tina": "true", "sam": "false"} {
				require.Equal(t, want, servedTo(t, user, "checkout"), user)
			}
		})
	}
}
