package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// goGuideProgram surrounds the guide's examples of the SDK and of the OpenFeature provider.
const goGuideProgram = `package main

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/open-feature/go-sdk/openfeature"

	"github.com/hoistflags/hoist/transport/client"
	hoist "github.com/hoistflags/hoist/transport/openfeature"
)

func main() {
	log.SetFlags(0)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := sdk(ctx); err != nil {
		log.Fatal(err)
	}
	if err := provider(ctx); err != nil {
		log.Fatal(err)
	}
}

func sdk(ctx context.Context) error {
%s
	return nil
}

func provider(ctx context.Context) error {
%s
	log.Print(on)
	return err
}
`

// The examples of the Go guide run as printed, apart from their addresses and cache file.
func TestGoGuide_ExamplesRunAsPrinted(t *testing.T) {
	skipUnlessInstalled(t, "go")
	t.Parallel()
	running, dir := startDevServer(t, "../examples/shop"), t.TempDir()
	running.runCLI(t, "segment", "add", "beta-testers", "user-1")
	page, err := os.ReadFile("../docs/guides/sdk-go.md")
	require.NoError(t, err)
	example := func(heading string) string {
		code := string(regexp.MustCompile("(?s)## " + heading + "\n.*?```go\n(.*?)```").FindSubmatch(page)[1])
		code = regexp.MustCompile(`"https?:[^"]*"`).ReplaceAllString(code, "os.Args[1]")
		require.NotContains(t, code, "://")
		return strings.ReplaceAll(code, `"/var/lib/shop/flags"`, strconv.Quote(filepath.Join(dir, "flags")))
	}
	source := filepath.Join(dir, "main.go")
	require.NoError(t, os.WriteFile(source, fmt.Appendf(nil, goGuideProgram, example("Evaluating a flag"), example("OpenFeature")), 0o600))
	program := exec.CommandContext(t.Context(), "go", "run", source, running.url)
	program.Env = append(os.Environ(), "HOIST_TOKEN="+running.serverToken)
	output, err := program.CombinedOutput()
	require.NoError(t, err, "%s", output)
	require.Contains(t, string(output), "the new checkout\ntrue\n")
}
