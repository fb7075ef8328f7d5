package conformance

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// goProviderProgram surrounds the guide's imports and example of the OpenFeature provider.
const goProviderProgram = `package main

import (
	"context"
	"log"
	"os"
	"time"
)

%s

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
%s
	log.Print(on)
}
`

// goRequestsProgram surrounds the guide's examples of the middleware, the wrapper and the log line.
const goRequestsProgram = `package main

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/client"
)

func sendReceipt(on bool) error { log.Print("receipt ", on); return nil }

func main() {
	ctx, mux, visitor := context.Background(), http.NewServeMux(), evaluator.NewContext("user-1")
	flags, err := client.Open(ctx, client.Config{Addr: os.Getenv("HOIST_ADDR"), Token: os.Getenv("HOIST_TOKEN")})
	if err != nil {
		log.Fatal(err)
	}
%s
	response := httptest.NewRecorder()
	server.Handler.ServeHTTP(response, httptest.NewRequest("GET", "/checkout", nil))
	log.Print(response.Body, err)
}
`

// The examples of the Go guide run as printed, apart from the timeout of the start.
func TestGoGuide_ExamplesRunAsPrinted(t *testing.T) {
	skipUnlessInstalled(t, "go")
	t.Parallel()
	running := startDevServer(t, "../examples/shop")
	running.runCLI(t, "segment", "add", "beta-testers", "user-1")
	page, err := os.ReadFile("../docs/guides/sdk-go.md")
	require.NoError(t, err)
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	run := func(code, addr string) string {
		require.NotContains(t, code, "://")
		source := filepath.Join(t.TempDir(), "main.go")
		require.NoError(t, os.WriteFile(source, []byte(code), 0o600))
		program := exec.CommandContext(t.Context(), "go", "run", source)
		program.Env = append(os.Environ(), "HOIST_ADDR="+addr, "HOIST_TOKEN="+running.serverToken, "HOIST_CACHE=")
		output, err := program.CombinedOutput()
		require.NoError(t, err, "%s", output)
		return string(output)
	}
	require.Regexp(t, "the new checkout\n.* 20 results", run(strings.Replace(blocks[0][1], "time.Second", "time.Minute", 1), running.url))
	require.Contains(t, run(fmt.Sprintf(goProviderProgram, blocks[8][1], blocks[9][1]), running.url), " true\n")
	require.Regexp(t, "(?s)receipt true.*variant=on.*the new checkout",
		run(fmt.Sprintf(goRequestsProgram, blocks[1][1]+blocks[3][1]+blocks[6][1]), running.url))

	down := httptest.NewServer(http.NotFoundHandler())
	defer down.Close()
	require.Regexp(t, "(?s)starting with default flags.* 10 results", run(blocks[0][1], down.URL))
}
