package conformance

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/freeport"
	"github.com/hoistflags/hoist/internal/testsupport/doctest"
)

// readerShell is the terminal of a reader of the manual. It starts in a stand-in for a clone in which hoist has been built.
type readerShell struct {
	t         *testing.T
	dir       string
	input     io.Writer
	exitCodes *bufio.Scanner
	ports     map[string]string // a free port for each port of the manual
}

var (
	manualPortPattern = regexp.MustCompile(`\b7[78]\d\d\b`)
	jobNoticePattern  = regexp.MustCompile(`(?m)^bash: line \d+: +\d+ (Killed|Terminated).*\n`)
)

// shellKind describes how to start a shell, and how to list the process IDs of its jobs.
type shellKind struct {
	program string
	options []string
	jobIDs  string
}

var (
	bashShell = shellKind{"bash", nil, "$(jobs -p)"}
	// Unlike a script, an interactive zsh with default options expands history and has no comments.
	interactiveZsh = shellKind{"zsh", []string{"-f", "-i"}, "${${jobstates##*:}%=*}"}
)

func startReaderShell(t *testing.T) *readerShell { return startShell(t, bashShell) }

func startShell(t *testing.T, kind shellKind) *readerShell {
	s := &readerShell{t: t, dir: t.TempDir(), ports: map[string]string{}}
	root, err := filepath.Abs("..")
	require.NoError(t, err)
	binary, err := hoistBinary()
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Minute)
	shell := exec.CommandContext(ctx, kind.program, kind.options...)
	shell.Dir = s.dir
	shell.Env = append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "HOIST_") }),
		"XDG_CONFIG_HOME="+s.dir, "TMPDIR="+s.dir, "TZ=UTC", "MAKEFLAGS=", "REAL_CLONE="+root, "REAL_HOIST="+binary)
	// In a session of its own, an interactive shell cannot take over the terminal of the test.
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	shell.Cancel = func() error { return syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) } // with its background processes
	s.input, err = shell.StdinPipe()
	require.NoError(t, err)
	stdout, err := shell.StdoutPipe()
	require.NoError(t, err)
	s.exitCodes = bufio.NewScanner(stdout)
	require.NoError(t, shell.Start())
	t.Cleanup(func() {
		s.run("kill -9 " + kind.jobIDs + "; wait") // they must not write while the folder is removed
		cancel()
		shell.Wait()
	})

	s.mustRun(`mkdir -p bin examples/{cluster,shop} && ln -s "$REAL_HOIST" bin/hoist && ln -s "$REAL_CLONE"/{sdk,transport} .`)
	s.mustRun(`ln -s "$REAL_CLONE/examples/go-service" examples`)
	s.mustRun(`make() { command make --dry-run -C "$REAL_CLONE" "$@"; }`) // the target must exist; .ci/run runs it
	for _, folder := range []string{"examples/cluster/", "examples/shop/"} {
		files, err := os.ReadDir("../" + folder)
		require.NoError(t, err)
		for _, f := range files {
			require.NoError(t, os.WriteFile(filepath.Join(s.dir, folder, f.Name()), []byte(s.readPage(folder+f.Name())), 0o600))
		}
	}
	return s
}

// readPage returns a file of the repository, with free ports in place of those that it prints.
func (s *readerShell) readPage(path string) string {
	text, err := os.ReadFile("../" + path)
	require.NoError(s.t, err)
	return manualPortPattern.ReplaceAllStringFunc(string(text), s.freePort)
}

func (s *readerShell) freePort(printed string) string {
	if s.ports[printed] == "" {
		addresses, err := freeport.Addresses(1)
		require.NoError(s.t, err)
		_, s.ports[printed], _ = strings.Cut(addresses[0], ":")
	}
	return s.ports[printed]
}

// run returns the exit code and the output of commands. The code is that of the first command that failed, or "" if the shell has ended.
func (s *readerShell) run(commands string) (code, output string) {
	log, err := os.CreateTemp(s.dir, "output")
	require.NoError(s.t, err)
	defer log.Close()
	trap := "-" // a single line has the code of its last command, as in a terminal
	if strings.Contains(commands, "\n") {
		trap = `'failed=${failed:-$?}'`
	}
	fmt.Fprintf(s.input, "failed=; trap %s ERR; {\n%s\n} < /dev/null &> '%s'; echo ${failed:-$?}\n", trap, commands, log.Name())
	s.exitCodes.Scan()
	printed, err := io.ReadAll(log)
	require.NoError(s.t, err)
	return s.exitCodes.Text(), jobNoticePattern.ReplaceAllString(string(printed), "")
}

func (s *readerShell) mustRun(commands string) string {
	s.t.Helper()
	code, output := s.run(commands)
	require.Equal(s.t, "0", code, "$ %s\n%s", commands, output)
	return output
}

// check runs a step and compares its result with the page. A step that pauses and then reads a log is repeated until the log is complete.
func (s *readerShell) check(step doctest.Step) {
	s.t.Helper()
	code, output := s.run(step.Command)
	for attempt := 0; attempt < 60 && strings.HasPrefix(step.Command, "sleep ") && !step.Matches(code, output); attempt++ {
		code, output = s.run(step.Command)
	}
	s.t.Logf("$ %s\n%s", step.Command, output)
	require.True(s.t, step.Matches(code, output), "the last command exited with %s, and the page has:\n%s", code, step.Output)
	if strings.HasPrefix(step.Command, "kill -9 ") { // a failover example has the same output if the first server survives
		require.Eventually(s.t, func() bool { return !s.isListening("7810") }, time.Minute, 20*time.Millisecond, "node-1 still runs")
	}
}

// isListening reports whether a process accepts connections on a port of the manual.
func (s *readerShell) isListening(printedPort string) bool {
	conn, err := net.Dial("tcp", "127.0.0.1:"+s.freePort(printedPort))
	if err == nil {
		conn.Close()
	}
	return err == nil
}

var pagePartPattern = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```|`((?:bin/hoist|hoist|make) [^`]+)`")

// follow runs the blocks of a page, and optionally its inline commands. A text block must be part of the output of the sh block before it.
// follow returns the output of the last sh block.
func (s *readerShell) follow(page string, withInline bool) (output string) {
	s.t.Helper()
	parts := pagePartPattern.FindAllStringSubmatch(page, -1)
	require.NotEmpty(s.t, parts)
	for _, part := range parts {
		switch language, body, inline := part[1], part[2], part[3]; {
		case inline != "" && withInline:
			s.mustRun(inline)
		case language == "sh":
			output = s.mustRun(body)
		case language == "text":
			require.Contains(s.t, "\n"+output, "\n"+body)
		default:
			for _, step := range doctest.Parse(part[0]) {
				s.check(step)
			}
		}
	}
	return output
}

// pageSection returns the text below a heading, up to the next heading of its level.
func pageSection(t *testing.T, page, heading string) string {
	_, text, found := strings.Cut(page, "\n"+heading+"\n")
	require.True(t, found, heading)
	text, _, _ = strings.Cut(text, "\n"+strings.Fields(heading)[0]+" ")
	return text
}
