package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func segmentLists(t *testing.T, key string) (include, exclude []string) {
	t.Helper()
	var got struct {
		State struct {
			Segment struct{ Include, Exclude []string }
		}
	}
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, "segment", "get", key, "-o", "json")), &got))
	return got.State.Segment.Include, got.State.Segment.Exclude
}

func setStdin(t *testing.T, text string) {
	t.Helper()
	input, err := os.Open(writeTempFile(t, "stdin", text))
	require.NoError(t, err)
	previous := os.Stdin
	os.Stdin = input
	t.Cleanup(func() { os.Stdin = previous; _ = input.Close() })
}

func TestSegmentKeys_FromFilesAndStandardInput(t *testing.T) {
	startDevServer(t)
	customers := writeTempFile(t, "customers.csv", "\ufeffName;ID\r\n\"Bond; J\";007\r\nAnn;008\r\n")
	setStdin(t, "id\n013\n")
	mustRun(t, "segment", "set", "beta", "--keys-from", customers, "--column", "id", "--include", "001", "--exclude-from", "-")
	setStdin(t, "\ufeff009\r\n010\r\n")
	mustRun(t, "segment", "add", "beta", "002", "-")
	mustRun(t, "segment", "remove", "beta", "--keys-from", writeTempFile(t, "gone.txt", "008\r\n010\r\n"))

	setStdin(t, "")
	for words, args := range map[string][]string{
		"the input is empty":       {"set", "beta", "-"},
		"choose one with --column": {"set", "beta", "--keys-from", customers},
		"need --keys-from":         {"add", "beta", "a", "--column", "id"},
		"are mutually exclusive":   {"add", "beta", "-", "--header", "--no-header"},
		"- for standard input":     {"add", "beta"},
		"cannot be combined":       {"remove", "beta", "-", "--keys-from", customers},
		"take one key":             {"set", "beta", "--exclude", "-"},
		"only one of":              {"set", "beta", "-f", "-", "--keys-from", "-"},
	} {
		mustFail(t, failure.ExitUsage, words, append([]string{"segment"}, args...)...)
	}
	include, exclude := segmentLists(t, "beta")
	require.Equal(t, []string{"001", "007", "002", "009"}, include)
	require.Equal(t, []string{"013"}, exclude)
}

func TestSegmentKeys_LargeFileInProtectedEnvironment_Long(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "segment", "set", "customers", "--include", "first")
	mustRun(t, "env", "policy", "--protected", "--approvals", "1")
	var keys strings.Builder
	const manyKeys = 50_000 // enough for progress reports
	for i := range manyKeys {
		fmt.Fprintf(&keys, "%07d\n", i)
	}
	args := []string{"segment", "add", "customers", "--keys-from", writeTempFile(t, "keys.txt", keys.String())}
	require.Contains(t, runHoist(t, append(args, "--dry-run")...).Stderr, "sending 50000 keys in one write (timeout 16s)")
	id := requireRejectedThenOpenChange(t, args...)
	require.Contains(t, mustRun(t, "change", "approve", id, "--token", createToken(t, "bob", "approver")), "and 49980 more")
	mustRun(t, "change", "apply", id)
	include, _ := segmentLists(t, "customers")
	require.Equal(t, manyKeys+1, len(include))
	require.Equal(t, "0049999", include[manyKeys])
}

func TestWrites_WarnOfKeysThatCannotMatch(t *testing.T) {
	url := startDevServer(t)
	warns := func(words string, args ...string) {
		t.Helper()
		got := runHoist(t, append([]string{"segment"}, args...)...)
		require.Zero(t, got.Code, got.Stderr)
		require.Contains(t, got.Stderr, words)
	}
	warns("pass --keys-from -", "set", "beta")
	warns(`warning: excluded key 1: "user-7\r"`, "set", "beta", "--exclude", "user-7\r")
	warns(`warning: added key 2: "\ufeffuser-8"`, "add", "beta", "user-1", "\ufeffuser-8")
	require.Equal(t, "No user is affected.\n", runHoist(t, "segment", "remove", "beta", "\ufeffuser-8").Stderr)

	for _, c := range []struct{ method, path, body, field string }{
		{http.MethodPost, "segments", `{"key":"rest","include":["a "]}`, "/include/0"},
		{
			http.MethodPut, "feature-flags/rest",
			`{"type":"boolean","variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"off"},
			"rules":[{"id":"r","if":[{"attribute":"plan","operator":"in","values":["pro "]}],"then":{"variant":"on"}}]}`,
			"/rules/0/if/0/values/0",
		},
	} {
		request, err := http.NewRequest(c.method, url+"/api/v1/config/"+c.path+"?environment=dev", strings.NewReader(c.body))
		require.NoError(t, err)
		request.Header.Set("Content-Type", "application/json")
		request.Header.Set("Authorization", "Bearer "+hoisttest.Getenv(t, "HOIST_TOKEN"))
		response, err := http.DefaultClient.Do(request)
		require.NoError(t, err)
		response.Body.Close()
		require.Equal(t, http.StatusCreated, response.StatusCode)
		require.Contains(t, response.Header.Get("Hoist-Warning"), c.field)
	}
}

func TestSegmentKeys_ReportsLikelyMistakes(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	first, second := writeTempFile(t, "a.txt", "001\n002\n"), writeTempFile(t, "b.txt", "1\n002\n")
	mustRun(t, "segment", "set",
		"-f", writeTempFile(t, "beta.yaml", "{key: beta, rules: [{if: [{attribute: plan, operator: in, values: [team]}]}]}"), "beta")
	for _, option := range []string{"--keys-from", "--exclude-from"} {
		require.Equal(t, failure.ExitUsage, runHoist(t, "segment", "set", "beta", option, first, option, second).Code)
	}
	require.Contains(t, runHoist(t, "segment", "set", "beta", "--keys-from", first).Stderr, "keeps its rules")
	require.Contains(t, runHoist(t, "segment", "remove", "beta", "--keys-from", second).Stderr,
		`1 of the keys to remove are not in the include list, such as "1"`)
	require.NotContains(t, runHoist(t, "segment", "remove", "beta", "001").Stderr, "warning")
	require.Contains(t, runHoist(t, "segment", "add", "beta", first).Stderr, "is used as a key")
}

// The test is not parallel, because the memory limit is global.
func TestSegmentKeys_RejectsFileThatExceedsTheMemory(t *testing.T) {
	startDevServer(t)
	file := writeTempFile(t, "keys.txt", strings.Repeat("user-1\n", 6<<20))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(200 << 20))
	mustFail(t, failure.ExitFailed, "larger than the 40 MiB that fit into the memory limit", "segment", "set", "beta", "--keys-from", file)
}
