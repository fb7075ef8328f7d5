package program

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/internal/testsupport/doctest"
)

// The console blocks of each guide run in one shell, against an empty development server. CONTRIBUTING.md describes their syntax.
func TestManual_GuideExamplesRunAsPrinted_Long(t *testing.T) {
	if _, err := exec.LookPath("bash"); err != nil || testing.Short() {
		t.Skip("needs bash, and starts a process for each command")
	}
	for page, text := range readManualPages(t) {
		steps := doctest.Parse(text)
		isGuide := strings.HasPrefix(page, "docs/guides/") && page != "docs/guides/api.md" // see conformance/walkthrough_test.go
		runnable := isGuide || page == "docs/reference/rollout-plans.md"
		if !runnable || !slices.ContainsFunc(steps, func(s doctest.Step) bool { return s.Printed }) {
			continue
		}
		t.Run(path.Base(page), func(t *testing.T) {
			t.Parallel()
			for i, result := range runExampleSteps(t, steps) {
				step := steps[i]
				require.True(t, step.Matches(result.code, result.output),
					"%s:%d: $ %s\nThe page has:\n%s\nIt exited with %s and printed:\n%s",
					page, step.Line, step.Command, step.Output, result.code, result.output)
			}
		})
	}
}

func TestFindExternalTarget_AllowsOnlyReplacedAddresses(t *testing.T) {
	for _, command := range []string{
		"hoist flag schedule create a --at 2030-11-27T00:00 -c release:string=2.1.0 -c email=ann@shop.example",
		"curl -s \\\n  http://127.0.0.1:7700/api/v1/trigger",
		`web: {url: "http://127.0.0.1:8080/health.json"}`,
		"prometheus: {address: http://127.0.0.1:9090}",
	} {
		require.Empty(t, findExternalTarget(command), command)
	}
	for _, command := range []string{
		"url: http://127.0.0.1:9091", "url: http://127.0.0.1:90900", "url: http://127.0.0.1/hook", "url: http://localhost:9090",
		"url: https://hooks.example.com/a", "url: http://127.0.0.1:9000@example.com", "url: http://[::1]:9090", "address: prometheus:9090",
		"address: 192.0.2.1", "curl example.com", "hoist edge", "hoist flag list --addr other", "unset HOIST_ADDR",
	} {
		require.NotEmpty(t, findExternalTarget(command), command)
	}
}

type exampleResult struct{ code, output string }

// runExampleSteps returns one result for each step. The test binary serves as hoist: see hoisttest.Main.
func runExampleSteps(t *testing.T, steps []doctest.Step) (results []exampleResult) {
	t.Helper()
	for _, step := range steps {
		require.Empty(t, findExternalTarget(step.Command),
			"an example may only use the test's own servers; see CONTRIBUTING.md:\n%s", step.Command)
	}
	startDevServer(t)
	dir := t.TempDir()
	bin := filepath.Join(dir, "bin")
	require.NoError(t, os.Mkdir(bin, 0o755))
	self, err := os.Executable()
	require.NoError(t, err)
	require.NoError(t, os.Symlink(self, filepath.Join(bin, "hoist")))
	for _, folder := range []string{"examples/shop", "examples/import", "examples/cloudbees"} {
		require.NoError(t, os.CopyFS(filepath.Join(dir, folder), os.DirFS(repositoryRoot+folder)))
	}
	addresses := startExampleServers(t, dir)
	var script strings.Builder
	for _, step := range steps {
		command := replacedAddressPattern.ReplaceAllStringFunc(step.Command, func(printed string) string { return addresses[printed] })
		script.WriteString(command + "\nprintf '\\0%s\\0' $?\n")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash", "-c", script.String())
	shell.Dir, shell.WaitDelay = dir, time.Minute
	shell.Env = []string{"BE_HOIST=1", "TZ=UTC", "HOME=" + dir, "PATH=" + bin + ":" + os.Getenv("PATH"), "GOCOVERDIR=" + t.TempDir()}
	for name, value := range hoisttest.Variables(t) {
		shell.Env = append(shell.Env, name+"="+value)
	}
	output, err := shell.CombinedOutput()
	require.NoError(t, err, "%s", output)
	parts := strings.Split(string(output), "\x00")
	require.Len(t, parts, 2*len(steps)+1, "%s", output)
	for i := range steps {
		results = append(results, exampleResult{parts[2*i+1], parts[2*i]})
	}
	return results
}

var (
	replacedAddressPattern = regexp.MustCompile(`\b127\.0\.0\.1:(7700|8080|9000|9090)\b`)
	replacedURLPattern     = regexp.MustCompile(`http://` + replacedAddressPattern.String() + `([/"'\s},]|$)`)

	// networkUsePattern matches URLs, addresses, commands that open ports of their own, and ways to select another hoist server.
	networkUsePattern = regexp.MustCompile(`\w+://\S*|localhost|\b\d+(\.\d+){3}\b|\b[a-z][a-z0-9.-]*:\d{2,5}\b|` +
		`hoist (dev|server|edge|demo|bench|operator|ui|login|context)\b|--addr\b|HOIST_ADDR`)
)

// findExternalTarget returns the part of a step that could reach a host or port that the test did not set up, or "" if there is none.
func findExternalTarget(command string) string {
	if strings.Contains(command, "curl ") && !replacedURLPattern.MatchString(command) {
		return "curl"
	}
	return networkUsePattern.FindString(replacedURLPattern.ReplaceAllString(command, " "))
}

// startExampleServers maps each replacedAddressPattern to one of the test's own servers: hoist for port 7700, and a mock for the file
// server on 8080, the webhook receiver on 9000 and Prometheus on 9090.
func startExampleServers(t *testing.T, dir string) map[string]string {
	t.Helper()
	mux := http.NewServeMux()
	mux.Handle("/", http.FileServer(http.Dir(dir)))
	mux.HandleFunc("/hook", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("/api/v1/query", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"status":"success","data":{"resultType":"vector","result":[{"metric":{},"value":[0,"0.01"]}]}}`)
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	mock := server.Listener.Addr().String()
	hoist := strings.TrimPrefix(hoisttest.Variables(t)["HOIST_ADDR"], "http://")
	require.NotEmpty(t, hoist)
	return map[string]string{"127.0.0.1:7700": hoist, "127.0.0.1:8080": mock, "127.0.0.1:9000": mock, "127.0.0.1:9090": mock}
}
