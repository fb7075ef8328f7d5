package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// dependentFlag uses the segment and the flag in teamManifest.
const dependentFlag = "flags:\n" + otherTeamFlag + "    enabled: true\n    prerequisites: [{flag: fee, variants: [\"on\"]}]\n"

// manualCodeBlock returns the first code block after a heading of the manual.
func manualCodeBlock(t *testing.T, page, heading string) string {
	text, err := os.ReadFile("../../../../docs/" + page)
	require.NoError(t, err)
	return string(regexp.MustCompile("(?s)## " + heading + "\n.*?```\\w+\n(.*?)```").FindSubmatch(text)[1])
}

// Runs the steps of examples/github with the token that the manual creates for a team.
func TestManual_PipelineWorksInTeamRepository_Long(t *testing.T) {
	t.Parallel()
	shell, err := exec.LookPath("sh")
	if err != nil {
		t.Skip("sh is not on the PATH")
	}
	var workflow struct {
		Jobs map[string]struct{ Steps []struct{ Name, Run string } }
	}
	example, err := os.ReadFile("../../../../examples/github/flags.yml")
	require.NoError(t, err)
	require.NoError(t, yaml.Unmarshal(example, &workflow))
	steps := map[string]string{}
	for _, job := range workflow.Jobs {
		for _, step := range job.Steps {
			steps[step.Name] = step.Run
		}
	}
	self, err := os.Executable()
	require.NoError(t, err)
	bin, repository := t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(bin, "hoist"), []byte("#!/bin/sh\nBE_HOIST=1 exec '"+self+"' \"$@\"\n"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(bin, "gh"), []byte("#!/bin/sh\n[ $2 = comment ] && cat comment.md\n"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(bin, "git"), []byte("#!/bin/sh\necho 42\n"), 0o700))
	hoisttest.Setenv(t, "RUNNER_TEMP", repository)
	hoisttest.Setenv(t, "ENVIRONMENTS", "production")
	const review, apply, drift = "Comment with the differences", "Apply the files", "Propose the drift"
	runJob := func(name string, want int) string {
		t.Helper()
		require.Contains(t, steps[name], "hoist ")
		script := steps["Validate the files"] + "\n" + steps[name]
		job := exec.CommandContext(t.Context(), shell, "-ec", script)
		job.Dir, job.Env = repository, append(hoisttest.Variables(t).Environ(), "PATH="+bin+string(os.PathListSeparator)+os.Getenv("PATH"))
		out, err := job.CombinedOutput()
		require.Equal(t, want, job.ProcessState.ExitCode(), "%s: %v: %s", name, err, out)
		return string(out)
	}

	startDevServer(t)
	mustRun(t, "env", "policy", "production", "--protected=false")
	admin := hoisttest.Getenv(t, "HOIST_TOKEN")
	mustRun(t, "apply", writeTempFile(t, "payments.yaml", teamManifest), "-e", "production")
	useToken(t, strings.TrimSpace(mustRun(t, strings.Fields(manualCodeBlock(t, "operations/teams.md", "A team's own repository"))[1:]...)))

	require.NoError(t, writeFileInDir(repository, "flags/production/search.yaml", strings.Replace(dependentFlag, "[vip]", "[vpi]", 1)))
	require.Contains(t, runJob(apply, failure.ExitFailed), `segment "vpi" does not exist`)
	require.NoError(t, writeFileInDir(repository, "flags/production/search.yaml", strings.Replace(dependentFlag, `["on"]`, `["yes"]`, 1)))
	require.Contains(t, runJob(apply, failure.ExitFailed), `has no variant "yes"`)

	require.NoError(t, writeFileInDir(repository, "flags/production/search.yaml", dependentFlag))
	require.Contains(t, runJob(review, 0), "rank")
	id := changeIDPattern.FindStringSubmatch(runJob(apply, 0))[1]
	mustRun(t, "change", "approve", id, "--token", admin)
	hoisttest.WaitFor(t, "the approval applies the request", func() bool {
		return strings.Contains(mustRun(t, "change", "get", id, "--token", admin), "APPLIED")
	})
	require.Equal(t, "fee\nrank\n", mustRun(t, "flag", "list", "-e", "production", "-o", "name"))
	runJob(drift, 0)
	runJob(review, 0)
	mustRun(t, "flag", "disable", "rank", "-e", "production")
	require.Contains(t, runJob(drift, 0), "flags/production/search.yaml")
}

func TestValidate_AllowsExternalReferences(t *testing.T) {
	t.Parallel()
	path := writeTempFile(t, "search.yaml", dependentFlag)
	mustFail(t, failure.ExitFailed, "--allow-external", "validate", path)
	require.Regexp(t, `(?s):2:5: warning reference.external: flag rank: flag fee .*segment vip .*1 flag and 0 segment`,
		mustRun(t, "validate", path, "--allow-external"))

	for _, own := range []string{"segments: [{key: VIP}]", "  - {key: fee, type: string, variants: {low: a}, default: low}"} {
		got := runHoist(t, "validate", writeTempFile(t, "search.yaml", dependentFlag+own), "--allow-external")
		require.Equal(t, failure.ExitFailed, got.Code)
		require.Contains(t, got.Stdout, "error reference.")
	}
}

func TestDev_CreatesPlaceholdersForExternalReferences(t *testing.T) {
	t.Parallel()
	isolateConfig(t)
	path := writeTempFile(t, "search.yaml", dependentFlag)
	mustFail(t, failure.ExitFailed, "--allow-external", "dev", path, "--http", "127.0.0.1:0")
	startDevServer(t, path, "--allow-external")
	require.Contains(t, mustRun(t, "eval", "rank", "-c", "targetingKey=ann"), "false")
	mustRun(t, "segment", "add", "vip", "ann")
	require.Contains(t, mustRun(t, "eval", "rank", "-c", "targetingKey=ann"), "true")
}

func TestSegmentDelete_WarnsAboutTemplates(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	got := runHoist(t, "apply", writeTempFile(t, "flags.yaml", `segments: [{key: staff}]
templates:
  - key: standard
    plan: {strategy: rings, rings: [{name: staff, segments: [staff]}], steps: [{setRing: staff}, {hold: 1h}, {setWeight: 100}, {hold: 1h}], analysis: none}`))
	require.Zero(t, got.Code, got.Stderr)
	require.NotContains(t, got.Stderr, "segment.unused")
	require.Contains(t, runHoist(t, "segment", "delete", "staff").Stderr, "template standard names segment staff")
}
