package conformance

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The development server of the README keeps running, as it does for a reader who continues in a second terminal.
func TestWalkthrough_ReadmeThenTutorial(t *testing.T) {
	t.Parallel()
	for _, kind := range []shellKind{bashShell, interactiveZsh} {
		t.Run(kind.program, func(t *testing.T) {
			skipUnlessInstalled(t, kind.program, "curl")
			t.Parallel()
			first, second := startShell(t, kind), startShell(t, kind)
			const clone, dev = "git clone https://github.com/hoistflags/hoist && cd hoist", "make build && bin/hoist dev examples/shop"
			readme, address := second.readPage("README.md"), "127.0.0.1:"+second.freePort("7700")
			require.Contains(t, readme, "\n"+clone+"\n"+dev+"\n")
			first.mustRun(dev + " --http " + address + " &\nbin/hoist health --wait --timeout 1m --addr " + address)
			second.follow(strings.Replace(readme, clone+"\n"+dev, "true", 1), true)
			for _, port := range []string{"7810", "7820", "7830", "7880"} {
				require.False(t, second.isListening(port), "the cleanup left a process on port %s", port)
			}
			require.NoDirExists(t, second.dir+"/hoist-data/example")
			second.follow(second.readPage("docs/getting-started.md"), false)
		})
	}
}

func TestWalkthrough_QuotesTheExampleService(t *testing.T) {
	source, err := os.ReadFile("../examples/go-service/main.go")
	require.NoError(t, err)
	for _, path := range []string{"../README.md", "../docs/getting-started.md"} {
		page, err := os.ReadFile(path)
		require.NoError(t, err)
		_, code, found := strings.Cut(string(page), "```go\n")
		require.True(t, found, path)
		code, _, _ = strings.Cut(code, "```")
		require.Contains(t, strings.ReplaceAll(string(source), "\n\t", "\n"), code, path)
	}
}

func TestWalkthrough_APIGuide(t *testing.T) {
	skipUnlessInstalled(t, "python3", "curl")
	t.Parallel()
	s := startReaderShell(t)
	s.follow(pageSection(t, s.readPage("README.md"), "## Run three servers"), true)

	for _, c := range []struct{ method, options, want string }{
		{"Evaluate", `-d {}`, `Content-Type: application/json.*415$`},
		{"Evaluate", ``, `send a POST request.*405$`},
		{"Evalute", `--json {}`, `method not found.*404$`},
		{"Evaluate", `--json '{"flagKey":"new-checkout"}'`, `key.*is required.*400$`},
		{"Explain", `--json {}`, `key.*is required.*400$`},
		{"Evaluate", `--json '{"key":"new-checkout","targetingKey":"user-7"}'`, `attributes belong in the context.*400$`},
		{"Evaluate", `--json '{"key":"new-checkout","ctx":{"targetingKey":"user-7"}}'`, `/context: is missing.*400$`},
		{"EvaluateAll", `--json '{"context":"user-7"}'`, `/context: expected an object.*400$`},
		{"Evaluate", `--json '{"key":"payments-v2","newerField":1}'`, `"value":true.*200$`},
		{"Watch", `--json {}`, `is a stream.*five bytes.*415$`},
		{"Watch", `-H Content-Type:application/connect+json -d '{"keys":[]}'`, `invalid_argument.*no envelope.*five bytes`},
	} {
		const call = `curl -s -w '%%{http_code}' -H "Authorization: Bearer $HOIST_TOKEN" %s 127.0.0.1:%s/hoist.v1.EvaluationService/%s`
		require.Regexp(t, "(?s)"+c.want, s.mustRun(fmt.Sprintf(call, c.options, s.freePort("7810"), c.method)))
	}
	tutorial, _, _ := strings.Cut(s.readPage("docs/guides/api.md"), "\n## Headers\n")
	s.follow(tutorial, false)
}

// Each machine is a folder and a loopback address, and shell functions stand in for apt and systemd.
func TestWalkthrough_ProductionInstallationSatisfiesDoctor(t *testing.T) {
	skipUnlessInstalled(t, "openssl")
	if runtime.GOOS != "linux" {
		t.Skip("it needs the loopback addresses of Linux")
	}
	t.Parallel()
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"status":"success","data":{"resultType":"scalar","result":[0,"1"]}}`)
	}))
	t.Cleanup(receiver.Close)
	s := startReaderShell(t)
	page := strings.NewReplacer("10.0.0.", "127.0.0.", " -o hoist", "", " -g hoist", "", "/etc/hoist", "etc/hoist", "/var/", "var/",
		"sudo ", "",
		"http://prometheus.example.com:9090", receiver.URL, "https://hooks.slack.com", receiver.URL,
	).Replace(pageSection(t, s.readPage("docs/operations/install.md"), "## Three servers"))
	s.mustRun(`PATH=$PWD/bin:$PATH && mkdir files && cd files
		apt() { mkdir -p etc/hoist/tls; }
		systemctl() { env $(cat etc/hoist/hoist.env) hoist server --config etc/hoist/hoist.yaml &> log & }`)
	s.follow(pageSection(t, page, "### Prepare the files"), false)
	for _, address := range []string{"127.0.0.3", "127.0.0.2", "127.0.0.1"} {
		s.mustRun(fmt.Sprintf("cp -r ../files ../%s && cd ../%[1]s && rm ca.key", address))
		s.follow(strings.Replace(pageSection(t, page, "### Start each server"), "127.0.0.1", address, 1), false)
	}
	findings := s.follow(pageSection(t, page, "### Create the first token"), false)
	t.Log(findings)
	require.Contains(t, findings, "3 servers responded")
	require.NotRegexp(t, `(?m)^warning`, findings)
}
