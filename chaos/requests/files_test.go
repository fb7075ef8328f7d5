package requests

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

const stepsPerHistory = 14

// gitHistory is one random sequence of commits to flag files, beside other writes to their environment.
type gitHistory struct {
	t                       *testing.T
	server                  *server
	random                  *rand.Rand
	environment, folder     string
	healthyMetric           string // a URL
	isProtected, keepsDrift bool
	isPipeline              bool            // it passes --keep-drift, although that is the default
	kubernetes              *flagSetCluster // nil if a pipeline applies the files

	commits      []valueSet // the last one is the head of the branch
	live         valueSet
	record       valueSet          // the head, without the edits that are withheld
	isEditedLive map[string]bool   // by item, since the last export
	outcome      string            // the output of the last job, or the status of the FlagSet
	drift        map[string]string // for each value that another write has set, the text by which hoist must name that write
	// beforeReverted is the commit before the one whose apply of "limits" is still reverted, or nil.
	beforeReverted valueSet
	isAfterHotfix  bool // the last apply was a hotfix
	counter        int
}

// The lowest bits of a seed select the protection and the option. HOIST_REQUESTS_DURATION runs consecutive seeds for that long.
func TestFiles_RandomHistoryWithPipeline_Long(t *testing.T) { runHistories(t, nil) }

func TestFiles_RandomHistoryWithOperator_Long(t *testing.T) { runHistories(t, startFlagSetCluster(t)) }

func runHistories(t *testing.T, kubernetes *flagSetCluster) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	duration, err := time.ParseDuration(cmp.Or(os.Getenv("HOIST_REQUESTS_DURATION"), "0s"))
	require.NoError(t, err)
	binary, seeds, histories, merges := findBinary(t), proptest.Seeds(t, 4), 0, 0
	for end, more := time.Now().Add(duration), true; more; more = time.Now().Before(end) {
		t.Run("server", func(t *testing.T) {
			s := startServer(t, binary)
			for i, seed := range seeds {
				t.Run(fmt.Sprintf("seed %d keep-drift=%t", seed, seed&2 != 0), func(t *testing.T) {
					h := startHistory(t, s, seed, kubernetes)
					if seed%8 == 1 { // this step is too rare for the default seeds
						h.releaseAndExport()
					}
					for range stepsPerHistory {
						h.step()
					}
					h.merge(h.head())
					h.export()
					histories, merges = histories+1, merges+len(h.commits)-1
				})
				seeds[i] += uint64(len(seeds))
			}
		})
	}
	t.Logf("%d histories with %d merges passed", histories, merges)
}

// startHistory creates an environment with flags, and merges the first commit. In half of the histories, the flags come from a promotion,
// so that no apply has written them.
func startHistory(t *testing.T, s *server, seed uint64, kubernetes *flagSetCluster) *gitHistory {
	h := &gitHistory{t: t, server: s, random: rand.New(rand.NewPCG(seed, 1)), environment: fmt.Sprint("git-", seed), folder: t.TempDir(),
		keepsDrift: seed&2 != 0, kubernetes: kubernetes, commits: []valueSet{initialValues()}, live: initialValues(),
		record: initialValues(), drift: map[string]string{}, isEditedLive: map[string]bool{}}
	h.isPipeline = h.keepsDrift && (seed&5 != 1 || kubernetes != nil)
	metric := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, 0) }))
	t.Cleanup(metric.Close)
	h.healthyMetric = metric.URL
	h.createEnvironment(h.source())
	h.createEnvironment(h.environment)
	h.mustRun(admin, "env", "policy", "--allow-from", h.source())
	h.writeFile("other.yaml", scriptItems)
	h.writeFile("flags.yaml", h.encode(h.live.content("")))
	h.mustRun(admin, "apply", h.folder, "-e", h.source())
	if h.random.IntN(2) == 0 {
		h.mustRun(admin, "promotion", "execute", h.createPromotion())
	} else {
		h.mustRun(admin, "apply", h.folder)
	}
	var template struct{ Plan json.RawMessage }
	require.NoError(t, json.Unmarshal([]byte(s.mustRun(t, "", "template", "get", "standard", "-o", "json")), &template))
	h.mustRun(admin, "template", "put", "standard", "--default", "--no-request-health",
		"-f", h.writeFile(".template.yaml", string(template.Plan)))
	if h.isProtected = seed&1 != 0; h.isProtected {
		h.mustRun(admin, "env", "policy", "--protected", "--approvals", "1", "--rollouts", "direct")
	}
	h.merge(h.head())
	return h
}

// source returns the environment from which flags are promoted.
func (h *gitHistory) source() string { return h.environment + "-source" }

func (h *gitHistory) head() valueSet { return h.commits[len(h.commits)-1] }

func (h *gitHistory) createEnvironment(key string) {
	h.server.mustRun(h.t, "", "env", "create", key)
	h.mustRun(admin, "env", "policy", "-e", key, "--protected=false", "--approvals", "0")
	h.server.tokens[key] = h.server.mustRun(h.t, "", "token", "create", "--kind", "server", "-e", key)
	// A prune keeps every flag that an application may use, so the probe reports that it uses none of them.
	_, status := h.server.post(h.t, key, "/ofrep/v1/usage", object{"reads": []object{{"flag": "unmodelled"}}})
	require.Equal(h.t, http.StatusOK, status)
}

func (h *gitHistory) createPromotion(options ...string) string {
	args := append([]string{"promotion", "create", "--from", h.source(), "--to", h.environment, "--validate"}, options...)
	return requestIDPattern.FindString(h.mustRun(admin, args...))
}

func (h *gitHistory) encode(value any) string {
	encoded, err := json.Marshal(value)
	require.NoError(h.t, err)
	return string(encoded)
}

// writeFile writes a file into the folder, and returns its path. An apply skips names that start with a dot.
func (h *gitHistory) writeFile(name, text string) string {
	path := filepath.Join(h.folder, name)
	require.NoError(h.t, os.WriteFile(path, []byte(text), 0o700))
	return path
}

// run runs the CLI for the environment, and returns all its output.
func (h *gitHistory) run(user string, args ...string) (output string, code int) {
	process := h.command(user, args...)
	out, err := process.CombinedOutput()
	require.NotNil(h.t, process.ProcessState, err)
	h.t.Logf("%s: hoist %s\n%s", user, strings.Join(args, " "), out)
	return string(out), process.ProcessState.ExitCode()
}

func (h *gitHistory) mustRun(user string, args ...string) string {
	output, code := h.run(user, args...)
	require.Zero(h.t, code, "a valid command was rejected")
	return output
}

var (
	requestIDPattern     = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f-]{27}`)
	openedRequestPattern = regexp.MustCompile(`change request (\S+) (opened|is waiting)`)
)

// approve approves the request that an output names. It returns the request's ID and what its approver has read, or "" if there is none.
func (h *gitHistory) approve(output string) (id, review string) {
	opened := openedRequestPattern.FindStringSubmatch(output)
	if opened == nil {
		return "", ""
	}
	review = h.mustRun(approver, "change", "get", opened[1])
	h.server.mustCall(h.t, approver, "ChangeService/Move", object{"id": opened[1], "move": "approve"})
	return opened[1], review
}

// write makes a write as an editor, through a change request if the environment is protected.
func (h *gitHistory) write(args ...string) (output, review string, code int) {
	if h.isProtected {
		args = append(args, "--change", args[0])
	}
	output, code = h.run(editors[0], args...)
	id, review := h.approve(output)
	if id != "" {
		h.server.mustCall(h.t, admin, "ChangeService/Move", object{"id": id, "move": "apply"})
	}
	return output, review, code
}

// served returns what users get in an environment, by "flag for user". Unless exact is set, the result of a split is "split".
func (h *gitHistory) served(environment string, users []string, exact bool) map[string]string {
	results := map[string]string{}
	for _, user := range users {
		r, status := h.server.post(h.t, environment, "/ofrep/v1/evaluate/flags?reportsUsage=true",
			object{"context": object{"targetingKey": user, "group": user}})
		require.Equal(h.t, http.StatusOK, status)
		for _, f := range r.Flags {
			if results[f.Key+" for "+user] = strings.Trim(string(f.Value), `"`); f.Reason == "SPLIT" && !exact {
				results[f.Key+" for "+user] = "split"
			}
		}
	}
	return results
}

func isScriptResult(name, _ string) bool { return strings.HasPrefix(name, "other") }

func (h *gitHistory) modelledResults() map[string]string {
	results := h.served(h.environment, probeUsers, false)
	maps.DeleteFunc(results, isScriptResult)
	return results
}

func (h *gitHistory) requireLiveServed(violation string) {
	require.Equal(h.t, h.live.results(), h.modelledResults(), "VIOLATION: "+violation)
}

// manyUsers returns enough users to tell two assignments of a split apart.
func manyUsers() []string {
	users := slices.Clone(probeUsers)
	for i := range 30 {
		users = append(users, fmt.Sprint("user-", i))
	}
	return users
}
