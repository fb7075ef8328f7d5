package server

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
)

// openTerminal returns a pseudo-terminal, and a buffer that receives what is written to it.
func openTerminal(t *testing.T) (terminal *os.File, screen *syncBuffer) {
	t.Helper()
	terminal, master := hoisttest.OpenTerminal(t)
	screen = &syncBuffer{}
	go func() { _, _ = io.Copy(screen, master) }() // ends with an error when the terminal is closed
	return terminal, screen
}

// startDev runs `hoist dev` until the test ends.
func startDev(t *testing.T, stdout, stderr io.Writer, args ...string) {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan int, 1)
	go func() {
		done <- runProgram(ctx, t, append([]string{"dev", "--http", "127.0.0.1:0"}, args...), stdout, stderr)
	}()
	t.Cleanup(func() {
		stop()
		require.Zero(t, <-done)
	})
}

// waitForText returns all output once it contains text.
func waitForText(t *testing.T, out *syncBuffer, text string) string {
	t.Helper()
	waitFor(t, text, func() bool { return strings.Contains(out.String(), text) })
	return strings.ReplaceAll(out.String(), "\r\n", "\n")
}

// startDevOnTerminal runs `hoist dev` on a pseudo-terminal, and returns what it has printed when it is ready.
func startDevOnTerminal(t *testing.T, args ...string) (printed string, screen *syncBuffer) {
	t.Helper()
	terminal, screen := openTerminal(t)
	startDev(t, terminal, terminal, args...)
	return waitForText(t, screen, "Ctrl-C stops the server.\r\n"), screen
}

// runSuggestions runs the commands of a greeting in a shell with the test's variables, and returns their output.
func runSuggestions(t *testing.T, printed string) string {
	t.Helper()
	found := regexp.MustCompile(`(?s)\n  Try (.*?)\n\n`).FindStringSubmatch(printed)
	require.NotNil(t, found, printed)
	shell := exec.CommandContext(t.Context(), "sh", "-ec", strings.Replace(found[1], " ui ", " ui --print ", 1))
	shell.Env = []string{"BE_HOIST=1"}
	for _, name := range []string{"XDG_CONFIG_HOME", "HOIST_TOKEN", "HOIST_ENV", "HOIST_TENANT"} {
		shell.Env = append(shell.Env, name+"="+hoisttest.Getenv(t, name))
	}
	out, err := shell.CombinedOutput()
	require.NoError(t, err, "%s\n%s", printed, out)
	return string(out)
}

func TestDev_GreetsOnTerminal(t *testing.T) {
	isolateConfig(t)
	printed, _ := startDevOnTerminal(t, hoisttest.ShopExampleDir)
	masked := strings.ReplaceAll(printed, output.ShellWord(os.Args[0]), "hoist")
	masked = regexp.MustCompile(`(127.0.0.1:|#code=|hst_[a-z]{3}_)\S*\w`).ReplaceAllString(masked, "$1…")
	require.Equal(t, `hoist is ready at http://127.0.0.1:…, with 9 flags from ../../../../examples/shop.

  Web UI  http://127.0.0.1:…
          It signs you in once, within a minute. The ui command opens a new one.
  Try     hoist flag list --addr 127.0.0.1:…
          hoist eval new-checkout -c targetingKey=user-7 --explain --addr 127.0.0.1:…
          hoist ui --addr 127.0.0.1:…

  Tokens  admin is for the CLI, server for backends, and client for browsers:
  admin   hst_adm_…
  server  hst_srv_…
  client  hst_cli_…

Edits to ../../../../examples/shop are applied when you save them. Ctrl-C stops the server.
`, masked)
	require.Contains(t, runSuggestions(t, printed), "rule beta")
}

func TestDev_SuggestsCommandsThatWork(t *testing.T) {
	const archived = "{key: new-checkout, type: boolean, default: \"on\", archived: true}"
	for name, c := range map[string]struct {
		args      []string
		variables map[string]string
		want      string
	}{
		"no folder":           {want: "with no flags.\n"},
		"an empty folder":     {args: []string{t.TempDir()}, want: "with no flags from /"},
		"no authentication":   {args: []string{"--insecure-no-auth"}, want: "authentication is disabled"},
		"only archived flags": {args: []string{writeTempFile(t, "flags.yaml", "flags: ["+archived+"]")}, want: "flag list --archived"},
		"the first flag is archived": {want: "eval b -c",
			args: []string{writeTempFile(t, "flags.yaml", "flags: ["+archived+", {key: b, kind: config, type: number, value: 1}]")}},
		"variables for another server": {want: "export HOIST_TOKEN=hst_adm_",
			variables: map[string]string{"HOIST_TOKEN": "other", "HOIST_ENV": "other", "HOIST_TENANT": "other"}},
		"the token cannot be saved": {want: "export HOIST_TOKEN=hst_adm_",
			variables: map[string]string{"XDG_CONFIG_HOME": makeBlockedConfig(t)}},
	} {
		t.Run(name, func(t *testing.T) {
			isolateConfig(t)
			for name, value := range c.variables {
				hoisttest.Setenv(t, name, value)
			}
			printed, _ := startDevOnTerminal(t, c.args...)
			require.Contains(t, printed, c.want)
			require.Contains(t, runSuggestions(t, printed), "/ui/")
		})
	}
}

// makeBlockedConfig returns a configuration folder in which a file takes the place of the folder for tokens.
func makeBlockedConfig(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "hoist"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "hoist", "tokens"), nil, 0o600))
	return dir
}

func TestDev_GreetsAfterRestart(t *testing.T) {
	data := t.TempDir()
	writeSize := func(value string) string {
		return writeTempFile(t, "flags.yaml", "flags: [{key: size, kind: config, type: number, value: "+value+"}]")
	}
	for _, c := range []struct {
		name, want string
		args       []string
	}{
		{"first start", "^hoist is ready .* with no flags in ", nil}, // its suggestions create new-checkout
		{"without files", "^hoist is ready .* with 1 flag in ", nil},
		{"with files", "with 2 flags, 1 of them from ", []string{writeSize("1")}},
		{"with edited files", "^Everyone gets 2 instead of 1.\nhoist is ready", []string{writeSize("2")}},
	} {
		t.Run(c.name, func(t *testing.T) {
			isolateConfig(t)
			printed, _ := startDevOnTerminal(t, append(c.args, "--data-dir", data)...)
			require.Regexp(t, c.want, printed)
			runSuggestions(t, printed)
		})
	}
}

// The folder starts empty, and its name would clear the screen.
func TestDev_StatesEffectOfSaves(t *testing.T) {
	isolateConfig(t)
	dir := filepath.Join(t.TempDir(), "a\x1b[2J")
	require.NoError(t, os.Mkdir(dir, 0o700))
	_, screen := startDevOnTerminal(t, dir)
	save := func(text string) {
		require.NoError(t, os.Rename(writeTempFile(t, "flags.yaml", text), filepath.Join(dir, "flags.yaml")))
	}
	save("flags: [{key: size, kind: config, type: number, value: 1}]")
	waitForText(t, screen, "New flag: everyone gets 1.\r\n")
	waitForText(t, screen, `a\u001b[2J: reloaded, 1 change`)
	save(`flags: [{key: "size\e[2J", kind: config, type: number, value: 1}]`)
	waitForText(t, screen, "reload failed, flags are unchanged: 1 error in")
	save("flags: [{key: size, kind: config, type: number, value: 2}]")
	waitForText(t, screen, "Everyone gets 2 instead of 1.")
	require.NoError(t, os.Remove(filepath.Join(dir, "flags.yaml")))
	require.NotContains(t, waitForText(t, screen, "no *.yaml"), "\x1b")
}

func TestDev_WritesFourLinesToPipe(t *testing.T) {
	isolateConfig(t)
	var stdout syncBuffer
	terminal, screen := openTerminal(t)
	startDev(t, &stdout, terminal, hoisttest.ShopExampleDir)
	require.Regexp(t, `^http://127.0.0.1:\d+\nhst_adm_\S+\nhst_srv_\S+\nhst_cli_\S+\n$`, waitForText(t, &stdout, "hst_cli_"))
	printed := waitForText(t, screen, "Ctrl-C")
	require.Regexp(t, "^hoist is ready", printed)
	require.NotRegexp(t, "hst_(adm|srv|cli)_", printed)
}

func TestDev_GreetsIfOutputIsDiscarded(t *testing.T) {
	isolateConfig(t)
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, null.Close()) })
	var stderr syncBuffer
	startDev(t, null, &stderr)
	waitForText(t, &stderr, "hoist is ready")
}
