package requests

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The users who operate the server. Each has a token.
const (
	admin       = "admin"
	approver    = "approver"
	operator    = "operator"
	application = "application"
)

var editors = []string{"editor-1", "editor-2", "editor-3"}

// server is a "hoist dev" process whose environment production is protected. Episodes share it, and use different keys.
type server struct {
	binary, home, address string
	tokens                map[string]string
	// working is held by the episode whose editors are working. The other episodes wait for their start times meanwhile.
	working sync.Mutex
}

// findBinary returns HOIST_BINARY, or else builds the program.
func findBinary(t *testing.T) string {
	t.Helper()
	if path := os.Getenv("HOIST_BINARY"); path != "" {
		require.FileExists(t, path) // also keeps go test from repeating the result of an older build
		return path
	}
	path := filepath.Join(t.TempDir(), "hoist")
	out, err := exec.CommandContext(t.Context(), "go", "build", "-o", path, "../../cmd/hoist").CombinedOutput()
	require.NoError(t, err, "%s", out)
	return path
}

func startServer(t *testing.T, binary string) *server {
	t.Helper()
	s := &server{binary: binary, home: t.TempDir()}
	process := exec.Command(binary, "dev", "--http", "127.0.0.1:0", "--stop-with-stdin")
	process.Env, process.Stderr = s.environment(), &bytes.Buffer{}
	stdin, err := process.StdinPipe()
	require.NoError(t, err)
	stdout, err := process.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, process.Start())
	t.Cleanup(func() {
		stdin.Close()
		require.NoError(t, process.Wait(), "%s", process.Stderr)
	})
	var adminToken, serverToken string
	_, err = fmt.Fscan(bufio.NewReader(stdout), &s.address, &adminToken, &serverToken)
	require.NoError(t, err)
	s.tokens = map[string]string{admin: adminToken}

	roles := map[string]string{approver: "approver", operator: "operator"}
	for _, name := range editors {
		roles[name] = "editor"
	}
	for name, role := range roles {
		s.tokens[name] = s.mustRun(t, "", "token", "create", "--kind", "admin", "--role", role, "--owner", name)
	}
	s.tokens[segmentApprover] = s.mustRun(t, "", "token", "create", "--kind", "admin", "--role", "approver", "--owner", segmentApprover,
		"--scope", "key:trial*")
	s.tokens[application] = s.mustRun(t, "", "token", "create", "--kind", "server", "-e", "production")
	s.storeFailingTemplate(t)
	return s
}

// storeFailingTemplate makes every guard revert its write.
func (s *server) storeFailingTemplate(t *testing.T) {
	t.Helper()
	prometheus := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"status": "success", "data": {"resultType": "vector", "result": [{"metric": {}, "value": [1, "1"]}]}}`)
	}))
	t.Cleanup(prometheus.Close)
	s.mustApply(t, fmt.Sprintf(`{steps: [{setWeight: 100}, {hold: 1m}], analysis: {background: {metrics: [{name: errors, scope: global,
  interval: 1s, failureCondition: "result[0] > 0.05", prometheus: {address: %q, query: errors}}]}}}`, prometheus.URL),
		"template", "put", "standard", "--default", "--no-request-health", "-f", "-")
}

func (s *server) environment() []string {
	return []string{"HOME=" + s.home, "GOCOVERDIR=" + os.Getenv("GOCOVERDIR")}
}

// run runs the CLI as a user, and returns its standard output, its standard error and its exit code.
func (s *server) run(t *testing.T, user, stdin string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	var out, diagnostics strings.Builder
	process := exec.CommandContext(t.Context(), s.binary, args...)
	process.Env = append(s.environment(), "HOIST_ADDR="+s.address, "HOIST_TOKEN="+s.tokens[user], "HOIST_ENV=production")
	process.Stdin, process.Stdout, process.Stderr = strings.NewReader(stdin), &out, &diagnostics
	if err := process.Run(); !errors.As(err, new(*exec.ExitError)) {
		require.NoError(t, err)
	}
	return strings.TrimSpace(out.String()), strings.TrimSpace(diagnostics.String()), process.ProcessState.ExitCode()
}

func (s *server) mustRun(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	stdout, stderr, code := s.run(t, admin, stdin, args...)
	require.Zero(t, code, "hoist %s: %s", args, stderr)
	return stdout
}

// mustApply makes a write in production, through a change request.
func (s *server) mustApply(t *testing.T, stdin string, args ...string) {
	t.Helper()
	var opened response
	require.NoError(t, json.Unmarshal([]byte(s.mustRun(t, stdin, append(args, "--change", "setup", "-o", "json")...)), &opened))
	s.mustCall(t, approver, "ChangeService/Move", object{"id": opened.Receipt.ChangeID, "move": "approve"})
	s.mustCall(t, admin, "ChangeService/Move", object{"id": opened.Receipt.ChangeID, "move": "apply"})
}

// response has the fields that the test reads from any response of the API, or from the CLI's JSON output.
type response struct {
	evaluation // of OFREP
	Flags      []struct {
		Key, Reason string
		Value       json.RawMessage
	}

	Code, Message     string // of an error
	Change, Promotion *storedRequest
	Evaluations       []evaluation
	Guard             struct{ Status string }
	Schedules         []struct{ Next time.Time }
	Receipt           struct {
		ChangeID, GuardID string
		Changed           bool
	}
}

// storedRequest is a change request or a promotion as the server reports it.
type storedRequest struct {
	ID, Status, Cause string
	DiffHash          string
	ScheduledAt       time.Time
	ExecutedRevision  uint64 `json:",string"`
	Blockers          []struct{ Message string }
	Effect            struct {
		Summary         string
		StoppedRequests []string
	}
}

type evaluation struct {
	Value  any
	Reason string
}

func (e evaluation) result() result {
	switch {
	case e.Reason == "SPLIT":
		return split
	case e.Value == true:
		return on
	}
	return off
}

// post sends a request as a user. Reads and reviews use the API, because a process costs a hundred times as much CPU time.
func (s *server) post(t *testing.T, user, path string, body object) (r response, status int) {
	t.Helper()
	encoded, err := json.Marshal(body)
	require.NoError(t, err)
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, s.address+path, bytes.NewReader(encoded))
	require.NoError(t, err)
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Authorization", "Bearer "+s.tokens[user])
	received, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer received.Body.Close()
	content, err := io.ReadAll(received.Body)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(content, &r), "%s: %s", path, content)
	return r, received.StatusCode
}

func (s *server) mustCall(t *testing.T, user, method string, body object) response {
	t.Helper()
	r, status := s.post(t, user, "/hoist.v1."+method, body)
	require.Equal(t, http.StatusOK, status, "%s %v: %s", method, body, r.Message)
	return r
}

// evaluate returns what an application is served.
func (s *server) evaluate(t *testing.T, p probe) evaluation {
	t.Helper()
	r, status := s.post(t, application, "/ofrep/v1/evaluate/flags/"+p.flag, object{"context": users[p.user]})
	require.Equal(t, http.StatusOK, status, "%s", p)
	return r.evaluation
}

// forecast returns what "hoist eval --at" reports for a future time.
func (s *server) forecast(t *testing.T, p probe, at string) evaluation {
	t.Helper()
	r := s.mustCall(t, admin, "HistoryService/EvaluateAt",
		object{"environment": "production", "key": p.flag, "context": users[p.user], "at": at})
	require.Len(t, r.Evaluations, 1)
	return r.Evaluations[0]
}
