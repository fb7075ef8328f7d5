package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// timeout limits each wait for an application.
const timeout = 2 * time.Minute

// process is a server or an application. It ends when its standard input is closed.
type process struct {
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	lines  chan string
	stderr *strings.Builder
}

func start(env []string, command ...string) (*process, error) {
	cmd := exec.Command(command[0], command[1:]...)
	stderr := &strings.Builder{}
	cmd.Env, cmd.Stderr, cmd.WaitDelay = append(os.Environ(), env...), stderr, time.Second
	stdin, stdinErr := cmd.StdinPipe()
	stdout, stdoutErr := cmd.StdoutPipe()
	if err := errors.Join(stdinErr, stdoutErr, cmd.Start()); err != nil {
		return nil, err
	}
	p := &process{cmd, stdin, make(chan string, 1<<16), stderr} // the buffer keeps an application from blocking on its output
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
	defer time.AfterFunc(30*time.Second, func() { _ = p.cmd.Process.Kill() }).Stop() // Wait reports the signal
	if err := errors.Join(p.stdin.Close(), p.cmd.Wait()); err != nil {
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
	command := []string{"env", "-i", "HOME=" + s.dir, "HOIST_ADDR=" + s.addr, "HOIST_TOKEN=" + s.adminToken, s.hoist, "--timeout", "2m"}
	return output(".", append(command, args...)...)
}

// post sends a request to the HTTP API, and returns the response. Starting the CLI would take longer than a kill.
func (s *server) post(token, path, body string) (string, error) {
	request, err := http.NewRequest(http.MethodPost, "http://"+s.addr+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	result, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", path, response.Status, result)
	}
	return string(result), errors.Join(err, response.Body.Close())
}
