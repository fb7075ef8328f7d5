package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/hoistflags/hoist/bench/internal/harness"
	"github.com/hoistflags/hoist/internal/system/launcher"
)

// timeout limits each wait for an application.
const timeout = 2 * time.Minute

// process is a server or an application. It ends when its standard input is closed.
type process struct {
	*launcher.Process
	cmd    *exec.Cmd
	lines  chan string
	stderr *strings.Builder
}

func start(env []string, command ...string) (*process, error) {
	cmd := exec.Command(command[0], command[1:]...)
	stderr := &strings.Builder{}
	cmd.Env, cmd.Stderr, cmd.WaitDelay = env, stderr, time.Second
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	child, err := launcher.Start(cmd, "")
	if err != nil {
		return nil, err
	}
	p := &process{child, cmd, make(chan string, 1<<16), stderr} // the buffer keeps an application from blocking on its output
	go func() {
		defer close(p.lines)
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			p.lines <- lines.Text()
		}
	}()
	return p, nil
}

func (p *process) readLine() (string, error) {
	select {
	case line, ok := <-p.lines:
		if !ok {
			return "", fmt.Errorf("%s ended unexpectedly", p.cmd)
		}
		return line, nil
	case <-time.After(timeout):
		return "", fmt.Errorf("%s printed nothing for %s", p.cmd, timeout)
	}
}

// stop ends the process, by force after 30 s. An error includes its standard error.
func (p *process) stop() error {
	if err := errors.Join(p.Stop(30*time.Second), p.Wait()); err != nil {
		return fmt.Errorf("%s: %w\n%s", p.cmd, err, p.stderr)
	}
	return nil
}

// server is a `hoist dev`.
type server struct {
	*process
	hoist, dir, addr        string
	adminToken, serverToken string
	// appEnv has the address and tokens for applications.
	appEnv []string
}

func startServer(hoist, dir string) (*server, error) {
	file := filepath.Join(dir, "tokens.yaml")
	p, err := start([]string{"HOME=" + dir, "XDG_CONFIG_HOME=" + dir},
		hoist, "dev", "--http", "127.0.0.1:0", "--token-file", file, "--log-level", "error", "--stop-with-stdin")
	if err != nil {
		return nil, err
	}
	line, lineErr := p.readLine()
	tokens, tokensErr := os.ReadFile(file)
	if err := errors.Join(lineErr, tokensErr); err != nil {
		return nil, errors.Join(err, p.stop())
	}
	token := func(kind string) string {
		return strings.TrimPrefix(regexp.MustCompile("(?m)^"+kind+": .*").FindString(string(tokens)), kind+": ")
	}
	s := &server{process: p, hoist: hoist, dir: dir, addr: regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(line)}
	s.adminToken, s.serverToken = token("admin"), token("server")
	edgeToken, err := s.run("token", "create", "--kind", "edge")
	if err != nil {
		return nil, errors.Join(err, p.stop())
	}
	s.appEnv = []string{"HOIST_ADDR=" + s.addr, "HOIST_TOKEN=" + s.serverToken, "EDGE_TOKEN=" + edgeToken, "TMPDIR=" + dir}
	return s, nil
}

// run runs a command of the CLI as the administrator.
func (s *server) run(args ...string) (string, error) {
	cmd := exec.Command(s.hoist, append([]string{"--timeout", "2m"}, args...)...)
	cmd.Env = []string{"HOME=" + s.dir, "HOIST_ADDR=" + s.addr, "HOIST_TOKEN=" + s.adminToken}
	return harness.Output(cmd)
}

// post sends a request to the HTTP API, and returns the response. Starting the CLI would take longer than a kill.
func (s *server) post(token, path, body string) (string, error) {
	return harness.Request(context.Background(), http.MethodPost, "http://"+s.addr+path, token, body)
}
