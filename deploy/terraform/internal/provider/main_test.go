package provider_test

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/deploy/terraform/internal/provider"
)

// The tests share one server, and each has its own tenant.
var (
	skipReason                string
	hoistBinary, cliConfig    string
	serverAddress, adminToken string
	receiverURL               string // accepts notifications and metric queries
	tenantCounter             atomic.Int32
)

func TestMain(m *testing.M) {
	if os.Getenv("TF_PLUGIN_MAGIC_COOKIE") != "" { // OpenTofu has started this binary as the provider
		panicOnError(provider.Serve("test"))
		return
	}
	hoistBinary = os.Getenv("HOIST_BINARY")
	if _, err := exec.LookPath("tofu"); err != nil {
		skipReason = "tofu is not on the PATH: run make test-servers terraform"
	} else if hoistBinary == "" {
		skipReason = "HOIST_BINARY is not set: run make terraform"
	} else {
		defer setUp()()
	}
	m.Run()
}

func panicOnError(err error) {
	if err != nil {
		panic(err)
	}
}

func setUp() (tearDown func()) {
	dir, err := os.MkdirTemp("", "hoist-terraform")
	panicOnError(err)
	self, err := os.Executable()
	panicOnError(err)
	panicOnError(os.Symlink(self, filepath.Join(dir, "terraform-provider-hoist")))
	cliConfig = filepath.Join(dir, "tofurc")
	panicOnError(os.WriteFile(cliConfig,
		fmt.Appendf(nil, "provider_installation {\n dev_overrides {\n \"hoistflags/hoist\" = %q\n }\n}\n", dir), 0o600))

	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"errorRate": 0}`) }))
	receiverURL = receiver.URL

	server := exec.Command(hoistBinary, "dev", "--http", "127.0.0.1:0", "--stop-with-stdin")
	var stderr bytes.Buffer
	server.Env, server.Stderr = []string{"HOME=" + dir, "TMPDIR=" + dir}, &stderr
	stdin, err := server.StdinPipe()
	panicOnError(err)
	stdout, err := server.StdoutPipe()
	panicOnError(err)
	panicOnError(server.Start())
	for lines := bufio.NewScanner(stdout); adminToken == "" && lines.Scan(); {
		if serverAddress == "" {
			serverAddress = regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(lines.Text())
		}
		adminToken = regexp.MustCompile(`hst_adm_\w+`).FindString(lines.Text())
	}
	if adminToken == "" {
		server.Wait()
		panic("hoist dev printed no admin token: " + stderr.String())
	}
	return func() {
		stdin.Close()
		server.Wait()
		receiver.Close()
		os.RemoveAll(dir)
	}
}

// workspace is a Terraform configuration with its state.
type workspace struct {
	t           *testing.T
	dir, tenant string
	env         []string // of tofu, in addition to that of hoist
}

func newWorkspace(t *testing.T) *workspace {
	if skipReason != "" {
		t.Skip(skipReason)
	}
	t.Parallel()
	w := &workspace{t: t, dir: t.TempDir(), tenant: "default"}
	tenant := fmt.Sprint("t", tenantCounter.Add(1))
	w.runCLI("tenant", "create", tenant)
	w.tenant = tenant
	return w
}

func (w *workspace) writeFile(name, content string) {
	require.NoError(w.t, os.WriteFile(filepath.Join(w.dir, name), []byte(content), 0o600))
}

// writeConfig replaces the configuration. RECEIVER in it stands for receiverURL.
func (w *workspace) writeConfig(resources string) {
	w.writeFile("main.tf", "terraform {\n required_providers {\n hoist = { source = \"hoistflags/hoist\" }\n }\n}\n"+
		strings.ReplaceAll(resources, "RECEIVER", receiverURL))
}

// replaceInConfig replaces pairs of old and new strings in the configuration.
func (w *workspace) replaceInConfig(pairs ...string) {
	w.t.Helper()
	data, err := os.ReadFile(filepath.Join(w.dir, "main.tf"))
	require.NoError(w.t, err)
	for i := 0; i < len(pairs); i += 2 {
		require.Contains(w.t, string(data), pairs[i])
	}
	w.writeFile("main.tf", strings.NewReplacer(pairs...).Replace(string(data)))
}

func (w *workspace) command(program string, args ...string) *exec.Cmd {
	c := exec.CommandContext(w.t.Context(), program, args...)
	c.Dir = w.dir
	c.Env = []string{"HOME=" + w.dir, "HOIST_ADDR=" + serverAddress, "HOIST_TOKEN=" + adminToken, "HOIST_TENANT=" + w.tenant,
		"TF_CLI_CONFIG_FILE=" + cliConfig, "CHECKPOINT_DISABLE=1", "GOGC=400"}
	return c
}

// runCLI runs the CLI, as an operator outside Terraform would, and returns its standard output.
func (w *workspace) runCLI(args ...string) string {
	w.t.Helper()
	c, stderr := w.command(hoistBinary, args...), &bytes.Buffer{}
	c.Stderr = stderr
	out, err := c.Output()
	require.NoError(w.t, err, "hoist %v: %s", args, stderr)
	return strings.TrimSpace(string(out))
}

// callAPI sends a Connect request as JSON, and returns the response.
func (w *workspace) callAPI(procedure, body string) string {
	w.t.Helper()
	r, err := http.NewRequest(http.MethodPost, "http://"+serverAddress+"/hoist.v1."+procedure, strings.NewReader(body))
	require.NoError(w.t, err)
	r.Header = http.Header{"Authorization": {"Bearer " + adminToken}, "X-Tenant-Id": {w.tenant}, "Content-Type": {"application/json"}}
	response, err := http.DefaultClient.Do(r)
	require.NoError(w.t, err)
	defer response.Body.Close()
	var raw json.RawMessage
	require.NoError(w.t, json.NewDecoder(response.Body).Decode(&raw))
	compact, _ := json.Marshal(raw)
	require.Equal(w.t, http.StatusOK, response.StatusCode, "%s", compact)
	return string(compact)
}

// flagJSON returns a flag of dev with its overrides, as compact JSON.
func (w *workspace) flagJSON(key string) string {
	return w.callAPI("FlagService/Get", `{"environment":"dev","key":"`+key+`"}`)
}

// tofuResult is the result of one tofu command.
type tofuResult struct {
	changes          map[string]string // planned action by resource address
	errors, warnings map[string]string // by resource address; each line is "summary: detail @ source line"
	output           string
}

func (w *workspace) runTofu(succeeds bool, command string, args ...string) tofuResult {
	w.t.Helper()
	c := w.command("tofu", append([]string{command, "-json", "-consolidate-warnings=false"}, args...)...)
	c.Env = append(c.Env, w.env...)
	out, err := c.CombinedOutput()
	o := tofuResult{map[string]string{}, map[string]string{}, map[string]string{}, string(out)}
	for line := range bytes.Lines(out) {
		var message struct {
			Type   string
			Change struct {
				Action   string
				Resource struct{ Addr string }
			}
			Diagnostic struct {
				Severity, Summary, Detail, Address string
				Snippet                            struct{ Code string }
			}
		}
		require.NoError(w.t, json.Unmarshal(line, &message), "%s", out)
		d := message.Diagnostic
		text := fmt.Sprintf("%s: %s @ %s\n", d.Summary, d.Detail, strings.Join(strings.Fields(d.Snippet.Code), " "))
		switch {
		case message.Type == "planned_change":
			o.changes[message.Change.Resource.Addr] = message.Change.Action
		case d.Severity == "error":
			o.errors[d.Address] += text
		case d.Severity == "warning":
			o.warnings[d.Address] += text
		}
	}
	require.Equal(w.t, succeeds, err == nil, "tofu %s: %v\nchanges: %v\nerrors: %v", command, err, o.changes, o.errors)
	return o
}

func (w *workspace) plan(args ...string) tofuResult {
	w.t.Helper()
	return w.runTofu(true, "plan", args...)
}

func (w *workspace) apply(args ...string) tofuResult {
	w.t.Helper()
	return w.runTofu(true, "apply", append([]string{"-auto-approve"}, args...)...)
}

func (w *workspace) requireApplyFails(args ...string) tofuResult {
	w.t.Helper()
	return w.runTofu(false, "apply", append([]string{"-auto-approve"}, args...)...)
}

// stateAttribute returns a string from the state.
func (w *workspace) stateAttribute(address, name string) string {
	w.t.Helper()
	data, err := os.ReadFile(filepath.Join(w.dir, "terraform.tfstate"))
	require.NoError(w.t, err)
	var state struct {
		Resources []struct {
			Type, Name string
			Instances  []struct{ Attributes map[string]any }
		}
	}
	require.NoError(w.t, json.Unmarshal(data, &state))
	for _, r := range state.Resources {
		if r.Type+"."+r.Name == address {
			return r.Instances[0].Attributes[name].(string)
		}
	}
	require.FailNow(w.t, "not in the state", address)
	return ""
}
