package released

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const sdkUserCount = 50

// Each SDK of this checkout follows, sends events to and reports usage to the server and the edge of the previous release.
func TestSDKs_WorkWithPreviousRelease(t *testing.T) {
	if os.Getenv("HOIST_PYTHON") == "" {
		t.Skip("needs the Node and Python SDKs and builds the previous release; run it with: make sdk-releases")
	}
	current, err := hoistBinary()
	require.NoError(t, err)
	previous := previousBinary(t)
	for name, d := range map[string]deployment{
		"server":                     {serverBinary: previous},
		"edge of a current server":   {serverBinary: current, edgeBinary: previous},
		"server with a current edge": {serverBinary: previous, edgeBinary: current},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d.startWithSDKManifest(t)
			for _, sdk := range slices.Sorted(maps.Keys(sdkApps)) {
				t.Run(sdk, func(t *testing.T) { d.testSDKApplication(t, sdk) })
			}
		})
	}
}

func previousBinary(t *testing.T) string {
	records, err := filepath.Glob("*/api.binpb")
	require.NoError(t, err)
	require.Len(t, records, 1)
	commit := filepath.Dir(records[0])
	if exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run() != nil {
		t.Skipf("commit %s is not in the history of this checkout; fetch it with: git fetch --unshallow", commit)
	}
	build := exec.Command(filepath.Join("..", "..", "tools", "released.sh"), commit)
	build.Stderr = os.Stderr
	path, err := build.Output()
	require.NoError(t, err)
	return strings.TrimSpace(string(path))
}

// deployment is a server and, optionally, an edge in front of it.
type deployment struct {
	serverBinary, edgeBinary string

	serverURL, sdkURL       string // URLs: the server's, and the one that SDKs use
	adminToken, serverToken string
}

const sdkManifest = `
flags:
  - key: button
    type: string
    enabled: true
    variants: [{key: red, value: red}, {key: blue, value: blue}]
    default: {variant: red}
  - key: audience
    type: string
    enabled: true
    variants: [{key: member, value: member}, {key: other, value: other}]
    rules: [{id: members, if: [{operator: segment, values: [members]}], then: {variant: member}}]
    default: {variant: other}
%s
segments: [{key: members, include: [%s]}]
`

func (d *deployment) startWithSDKManifest(t *testing.T) {
	_, err := fmt.Fscan(startBinary(t, d.serverBinary, "dev", "--http", "127.0.0.1:0"), &d.serverURL, &d.adminToken, &d.serverToken)
	require.NoError(t, err)
	d.sdkURL = d.serverURL

	var gates, members string
	for sdk := range sdkApps {
		gates += fmt.Sprintf(
			"  - {key: gate-%s, type: boolean, enabled: true, variants: [{key: open, value: true}, {key: shut, value: false}], off: shut, default: {variant: open}}\n",
			sdk,
		)
	}
	for i := range 1100 { // long enough that an edit is streamed instead of the whole segment
		members += fmt.Sprintf("member-%d, ", i)
	}
	file := filepath.Join(t.TempDir(), "flags.yaml")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, sdkManifest, gates, members), 0o600))
	d.runCLI(t, "apply", "-f", file, "-e", "dev")
	d.runCLI(t, "metric", "put", "sales", "--event", "purchase")
	d.runCLI(t, "experiment", "create", "colour", "--flag", "button", "--split", "red,blue", "--metric", "sales")
	d.runCLI(t, "experiment", "start", "colour")
	if d.edgeBinary == "" {
		return
	}
	token := d.runCLI(t, "token", "create", "--kind", "edg", "-e", "dev")
	_, err = fmt.Fscan(startBinary(t, d.edgeBinary, "edge", "--upstream", d.serverURL, "--token", token,
		"--env", "dev", "--http", "127.0.0.1:0", "--data-dir", t.TempDir()), &d.sdkURL)
	require.NoError(t, err)
	d.runCLI(t, "health", "--wait", "--timeout", "60s", "--addr", d.sdkURL)
}

// runCLI executes a command of the server's own release and returns its output.
func (d *deployment) runCLI(t *testing.T, args ...string) string {
	t.Helper()
	command := exec.Command(d.serverBinary, args...)
	var stderr strings.Builder
	command.Env, command.Stderr = append(isolatedEnv(t), "HOIST_ADDR="+d.serverURL, "HOIST_TOKEN="+d.adminToken), &stderr
	out, err := command.Output()
	require.NoError(t, err, "hoist %s: %s", strings.Join(args, " "), &stderr)
	return strings.TrimSpace(string(out))
}

func (d *deployment) testSDKApplication(t *testing.T, sdk string) {
	call := sdkAppArgs{address: d.sdkURL, token: d.serverToken, gate: "gate-" + sdk}
	for i := range sdkUserCount {
		call.users = append(call.users, fmt.Sprintf("%s-üser-%d", sdk, i))
	}
	counted := func() int { return d.sumMetric(t, d.serverURL, "hoist_events_total", `result="counted"`) }
	reports := func() int { return d.sumMetric(t, d.sdkURL, "hoist_rpc_requests_total", `/ReportUse"`, `code="ok"`) }
	countedBefore, reportsBefore := counted(), reports()

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	stdout, printed := io.Pipe()
	var warnings strings.Builder
	go func() {
		if err := sdkApps[sdk](ctx, call, printed, &warnings); err != nil {
			printed.CloseWithError(fmt.Errorf("%w\n%s", err, &warnings))
		}
		printed.Close()
	}()
	defer stdout.Close()
	lines := json.NewDecoder(stdout)

	var values map[string][]string
	require.NoError(t, lines.Decode(&values))
	require.Equal(t, d.evaluateAllFlags(t, call.users), values, "from the snapshot")
	require.Eventually(t, func() bool { return counted() >= countedBefore+2*sdkUserCount }, time.Minute, 20*time.Millisecond,
		"an exposure and an outcome of each user are counted")

	d.runCLI(t, "segment", "add", "members", call.users[0])
	d.runCLI(t, "flag", "kill", call.gate)
	require.NoError(t, lines.Decode(&values), "the kill arrives")
	require.Equal(t, d.evaluateAllFlags(t, call.users), values, "after a segment edit")
	require.Equal(t, "member", values[call.users[0]][1])
	require.ErrorIs(t, lines.Decode(&values), io.EOF)

	require.Eventually(t, func() bool { return reports() > reportsBefore }, time.Minute,
		20*time.Millisecond, "usage is reported at the end")
	require.Equal(t, countedBefore+2*sdkUserCount, counted())
	require.Empty(t, warnings.String())
}

// evaluateAllFlags returns the server's own results. It requests all flags at once, which counts no exposures.
func (d *deployment) evaluateAllFlags(t *testing.T, users []string) map[string][]string {
	all := map[string][]string{}
	for _, user := range users {
		var bulk struct {
			Flags []struct {
				Key   string
				Value any
			}
		}
		body := sendRequest(t, http.MethodPost, d.serverURL+"/ofrep/v1/evaluate/flags", d.serverToken,
			fmt.Sprintf(`{"context":{"targetingKey":%q}}`, user))
		require.NoError(t, json.Unmarshal(body, &bulk))
		byKey := map[string]string{}
		for _, flag := range bulk.Flags {
			byKey[flag.Key] = fmt.Sprint(flag.Value)
		}
		all[user] = []string{byKey["button"], byKey["audience"]}
	}
	return all
}

// sumMetric returns the sum of a metric's series that contain all labels.
func (d *deployment) sumMetric(t *testing.T, url, name string, labels ...string) (sum int) {
	for line := range strings.Lines(string(sendRequest(t, http.MethodGet, url+"/metrics", d.adminToken, ""))) {
		isMissing := func(label string) bool { return !strings.Contains(line, label) }
		if strings.HasPrefix(line, name+"{") && !slices.ContainsFunc(labels, isMissing) {
			n, err := strconv.Atoi(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]))
			require.NoError(t, err)
			sum += n
		}
	}
	return sum
}

func sendRequest(t *testing.T, method, url, token, body string) []byte {
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	require.NoError(t, err)
	r.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
	response, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, response.StatusCode, "%s: %s", url, text)
	return text
}
