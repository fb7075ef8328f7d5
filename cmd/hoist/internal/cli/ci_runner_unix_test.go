//go:build unix

package cli

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/internal/testsupport/issuertest"
)

// ciEvent starts a pipeline.
type ciEvent struct {
	kind   string // push, review or schedule
	branch string
	commit string
	fork   bool
}

// ciResult is the outcome of the jobs of one event.
type ciResult struct {
	code  int
	log   string
	group string // runs with the same group never overlap; empty if there is none

	mayPush bool // the job may write to the repository; only known for GitHub
}

// ciRunner runs the pipelines of examples/github and examples/gitlab. It implements the keywords that they use, and rejects all others.
// The shell and git are real. "go install" links the test binary, and "gh" prints the comment or the new pull request,
// and reports that bob has approved pull request 7. In every event, ann is the user.
type ciRunner struct {
	t        *testing.T
	issuer   *issuertest.Issuer
	pipeline string // the YAML file
	origin   string // the repository
	tools    string // the folder of go and gh
	caches   string // has one folder per cache key
}

func newCIRunner(t *testing.T) *ciRunner {
	r := &ciRunner{t: t, issuer: issuertest.Start(t), origin: t.TempDir(), tools: t.TempDir(), caches: t.TempDir()}
	self, err := os.Executable()
	require.NoError(t, err)
	for name, script := range map[string]string{
		"go": `echo "go $*" && mkdir -p "$GOBIN" && ln -s '` + self + `' "$GOBIN/hoist"`,
		"gh": `test -n "$GH_TOKEN" && case $2 in list) cat "$0.open" 2> /dev/null || true ;; create) echo "gh $*" | tee "$0.open" ;;
			repos/*) echo 7 ;; view) echo bob ;;
			*) echo "gh $1 $2 $3" && cat "$5" ;; esac`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(r.tools, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700))
	}
	git, err := exec.LookPath("git")
	if err != nil {
		t.Skip("git is not installed")
	}
	require.NoError(t, os.Symlink(git, filepath.Join(r.tools, "git")))
	r.git(r.origin, "init", "--initial-branch", "main")
	r.git(r.origin, "config", "receive.advertisePushOptions", "true")
	return r
}

// newJobVariables returns the environment of a machine that has neither hoist nor a git configuration.
func (r *ciRunner) newJobVariables() input.Variables {
	return input.Variables{"HOME": r.t.TempDir(), "PATH": r.tools + ":/usr/bin:/bin", "CI": "true", "BE_HOIST": "1"}
}

func formatEnviron(variables input.Variables) (environ []string) {
	for name, value := range variables {
		environ = append(environ, name+"="+value)
	}
	return environ
}

func (r *ciRunner) git(dir string, args ...string) string {
	c := exec.CommandContext(r.t.Context(), "git",
		append([]string{"-C", dir, "-c", "user.name=test", "-c", "user.email=test@example.com"}, args...)...)
	c.Env = formatEnviron(r.newJobVariables())
	out, err := c.CombinedOutput()
	require.NoError(r.t, err, "%s", out)
	return strings.TrimSpace(string(out))
}

func (r *ciRunner) checkOut(dir, revision string) {
	r.git(dir, "clone", "--no-checkout", r.origin, ".")
	r.git(dir, "checkout", "--detach", r.git(r.origin, "rev-parse", revision))
}

func (r *ciRunner) runScript(result *ciResult, dir string, variables input.Variables, script string) {
	c := exec.CommandContext(r.t.Context(), "bash", "-eo", "pipefail", "-c", script)
	c.Dir, c.Env = dir, formatEnviron(variables)
	out, err := c.CombinedOutput()
	require.NotNil(r.t, c.ProcessState, "%v", err)
	result.code, result.log = c.ProcessState.ExitCode(), result.log+string(out)
}

// mountCache links path to the cache with this key, and reports whether an earlier job has filled it.
func (r *ciRunner) mountCache(key, path string) bool {
	cache := filepath.Join(r.caches, key)
	require.NoError(r.t, os.MkdirAll(cache, 0o700))
	require.NoError(r.t, os.Symlink(cache, path))
	entries, err := os.ReadDir(cache)
	require.NoError(r.t, err)
	return len(entries) > 0
}

func (r *ciRunner) decodePipeline(into any) {
	decoder := yaml.NewDecoder(strings.NewReader(r.pipeline))
	decoder.KnownFields(true)
	require.NoError(r.t, decoder.Decode(into))
}

// resolve returns the value of a quoted string or of a name in the context.
func (r *ciRunner) resolve(operand string, context map[string]string) string {
	if literal := strings.Trim(operand, `'"`); literal != operand {
		return literal
	}
	value, found := context[strings.TrimPrefix(operand, "$")]
	require.True(r.t, found, "unknown name %s", operand)
	return value
}

// conditionHolds evaluates comparisons that are joined by &&.
func (r *ciRunner) conditionHolds(condition string, context map[string]string) bool {
	for comparison := range strings.SplitSeq(cmp.Or(condition, "'' == ''"), " && ") {
		words := strings.Fields(comparison)
		require.Len(r.t, words, 3, condition)
		require.Contains(r.t, []string{"==", "!="}, words[1])
		if (r.resolve(words[0], context) == r.resolve(words[2], context)) != (words[1] == "==") {
			return false
		}
	}
	return true
}

type gitHubWorkflow struct {
	Name        string
	On          map[string]any
	Env         map[string]string
	Concurrency struct{ Group string }
	Defaults    any
	Jobs        map[string]gitHubJob
}

type gitHubJob struct {
	If          string
	RunsOn      string `yaml:"runs-on"`
	Timeout     int    `yaml:"timeout-minutes"`
	Defaults    any
	Permissions map[string]string
	Steps       []struct {
		ID, Name, If, Uses, Run string
		With, Env               map[string]string
	}
}

var gitHubExpression = regexp.MustCompile(`\$\{\{ (\S+) }}`)

func (r *ciRunner) runGitHub(e ciEvent) (result ciResult) {
	var workflow gitHubWorkflow
	r.decodePipeline(&workflow)
	event, ref, source := e.kind, "refs/heads/"+e.branch, "acme/shop"
	if e.kind == "review" {
		event, ref = "pull_request", "refs/pull/7/merge"
		r.git(r.origin, "update-ref", ref, e.commit)
	}
	if e.fork {
		source = "visitor/shop"
	}
	require.Contains(r.t, workflow.On, event)
	context := map[string]string{
		"github.event_name": event, "github.ref": ref, "github.repository": "acme/shop", "github.token": "token",
		"github.event.number": "7", "github.event.pull_request.head.repo.full_name": source,
		"runner.os": "Linux", "runner.arch": "X64", "env.HOIST_VERSION": workflow.Env["HOIST_VERSION"],
	}
	expand := func(s string) string {
		return gitHubExpression.ReplaceAllStringFunc(s, func(found string) string { return r.resolve(strings.Fields(found)[1], context) })
	}
	result.group = expand(workflow.Concurrency.Group)
	tokens := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		token := r.issuer.Token(issuertest.GitHub(),
			issuertest.Claims{"aud": request.FormValue("audience"), "ref": ref, "event_name": event, "sha": e.commit,
				"ref_type": "branch", "ref_protected": strconv.FormatBool(ref == "refs/heads/main"),
				"workflow_ref": "acme/shop/.github/workflows/flags.yml@" + ref})
		assert.NoError(r.t, json.NewEncoder(w).Encode(map[string]string{"value": token}))
	}))
	defer tokens.Close()

	selected := slices.DeleteFunc(slices.Collect(maps.Values(workflow.Jobs)), func(job gitHubJob) bool {
		return !r.conditionHolds(job.If, context)
	})
	require.Len(r.t, selected, 1)
	job, dir, variables := selected[0], r.t.TempDir(), r.newJobVariables()
	result.mayPush = job.Permissions["contents"] == "write"
	maps.Copy(variables, workflow.Env)
	variables["RUNNER_TEMP"], variables["GITHUB_PATH"] = r.t.TempDir(), writeTempFile(r.t, "path", "")
	if job.Permissions["id-token"] == "write" && !e.fork {
		variables["ACTIONS_ID_TOKEN_REQUEST_URL"], variables["ACTIONS_ID_TOKEN_REQUEST_TOKEN"] = tokens.URL, "token"
	}
	for _, step := range job.Steps {
		if result.code != 0 || !r.conditionHolds(step.If, context) {
			continue
		}
		switch action, _, _ := strings.Cut(step.Uses, "@"); action {
		case "actions/checkout":
			r.checkOut(dir, cmp.Or(expand(step.With["ref"]), e.commit))
		case "actions/cache":
			hit := "steps." + step.ID + ".outputs.cache-hit"
			context[hit] = ""
			if r.mountCache(expand(step.With["key"]), strings.Replace(step.With["path"], "~", variables["HOME"], 1)) {
				context[hit] = "true"
			}
		case "actions/setup-go":
			r.requireGoVersion(step.With["go-version"])
		default:
			require.Empty(r.t, action, "unknown action")
			stepVariables := maps.Clone(variables)
			for name, value := range step.Env {
				stepVariables[name] = expand(value)
			}
			added, err := os.ReadFile(variables["GITHUB_PATH"])
			require.NoError(r.t, err)
			stepVariables["PATH"] = strings.ReplaceAll(string(added), "\n", ":") + variables["PATH"]
			r.runScript(&result, dir, stepVariables, expand(step.Run))
		}
	}
	return result
}

// requireGoVersion checks that a pipeline installs the Go release that go.mod names.
func (r *ciRunner) requireGoVersion(version string) {
	module, err := os.ReadFile("../../../../go.mod")
	require.NoError(r.t, err)
	require.Contains(r.t, string(module), "\ngo "+version+".")
}

type gitLabJob struct {
	Extends, Image, Timeout, Stage string
	ResourceGroup                  string `yaml:"resource_group"`
	Variables                      map[string]string
	IDTokens                       map[string]struct{ Aud string } `yaml:"id_tokens"`
	BeforeScript                   []string                        `yaml:"before_script"`
	Script                         []string
	Cache                          struct {
		Key   string
		Paths []string
	}
	Rules []struct {
		If      string
		Changes []string // every commit of the test changes the flags
	}
}

func (r *ciRunner) runGitLab(e ciEvent) (result ciResult) {
	var jobs map[string]gitLabJob
	r.decodePipeline(&jobs)
	dir, variables, project := r.t.TempDir(), r.newJobVariables(), "20"
	if e.fork {
		project = "21"
	}
	maps.Copy(variables, map[string]string{
		"CI_PIPELINE_SOURCE": e.kind, "CI_COMMIT_BRANCH": e.branch, "CI_PROJECT_DIR": dir, "CI_REPOSITORY_URL": r.origin,
	})
	if e.kind == "review" {
		maps.Copy(variables, map[string]string{
			"CI_PIPELINE_SOURCE": "merge_request_event", "CI_COMMIT_BRANCH": "", "CI_MERGE_REQUEST_TARGET_BRANCH_NAME": "main",
			"CI_MERGE_REQUEST_PROJECT_ID": "20", "CI_MERGE_REQUEST_SOURCE_PROJECT_ID": project,
		})
	}
	selected := slices.DeleteFunc(slices.Collect(maps.Values(jobs)), func(job gitLabJob) bool {
		return len(job.Rules) == 0 || !r.conditionHolds(job.Rules[0].If, variables)
	})
	require.Len(r.t, selected, 1)
	job, base := selected[0], jobs[selected[0].Extends]
	r.requireGoVersion(strings.TrimPrefix(base.Image, "golang:"))
	maps.Copy(variables, base.Variables)
	for name, token := range base.IDTokens {
		variables[name] = r.issuer.Token(issuertest.GitLab(), issuertest.Claims{
			"aud": token.Aud, "project_id": project, "pipeline_source": variables["CI_PIPELINE_SOURCE"],
			"ref": e.branch, "ref_type": "branch", "ref_protected": strconv.FormatBool(e.branch == "main"),
			"sha": e.commit, "user_login": "ann",
		})
	}
	r.checkOut(dir, e.commit)
	r.mountCache(os.Expand(base.Cache.Key, variables.Raw), filepath.Join(dir, base.Cache.Paths[0]))
	result.group = job.ResourceGroup
	r.runScript(&result, dir, variables, strings.Join(slices.Concat(base.BeforeScript, job.Script), "\n"))
	return result
}
