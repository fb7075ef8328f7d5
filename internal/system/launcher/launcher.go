// Package launcher runs hoist servers and edges as child processes, for the demo, benchmarks and fault tests. A child must have the option
// --stop-with-stdin, so that it exits when this process does.
package launcher

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Server holds the settings of one server of a cluster.
type Server struct {
	Name, Cluster      string
	HTTP, Peer, Gossip string // listen addresses
	DataDir            string
	Join               []string // gossip addresses
	BootstrapExpect    int      // 0: joins an existing cluster
	NoAuth             bool
}

// Args returns the arguments with which the hoist binary runs the server.
func (s Server) Args() []string {
	args := []string{"server", "--stop-with-stdin", "--node-name", s.Name, "--cluster-name", s.Cluster, "--http", s.HTTP, "--peer", s.Peer,
		"--gossip", s.Gossip, "--data-dir", s.DataDir, "--join", strings.Join(s.Join,
			","), "--bootstrap-expect", strconv.Itoa(s.BootstrapExpect)}
	if s.NoAuth {
		args = append(args, "--insecure-no-auth")
	}
	return args
}

// Environment returns this process's environment without HOIST_* variables, which would misconfigure a child.
func Environment() []string {
	return slices.DeleteFunc(os.Environ(), func(pair string) bool { return strings.HasPrefix(pair, "HOIST_") })
}

// Process is a child process in its own process group. Its methods are safe for concurrent use.
type Process struct {
	process *os.Process
	stdin   io.WriteCloser
	exited  chan struct{}
	status  error // valid once exited is closed
}

// Start starts cmd with Environment and the variables in cmd.Env. Unless logPath is empty, the child's output is appended to that file.
func Start(cmd *exec.Cmd, logPath string) (*Process, error) {
	if logPath != "" {
		log, err := os.OpenFile(logPath, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			return nil, fmt.Errorf("opening the log: %w", err)
		}
		defer func() { _ = log.Close() }() // the child has its own descriptor
		cmd.Stdout, cmd.Stderr = log, log
	}
	cmd.Env = append(Environment(), cmd.Env...)
	setOwnGroup(cmd)
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &Process{process: cmd.Process, stdin: stdin, exited: make(chan struct{})}
	go func() {
		p.status = cmd.Wait()
		close(p.exited)
	}()
	return p, nil
}

// Pid returns the process ID.
func (p *Process) Pid() int { return p.process.Pid }

// Stdin returns the standard input of the process.
func (p *Process) Stdin() io.Writer { return p.stdin }

// Exited reports whether the process has exited.
func (p *Process) Exited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// Wait waits until the process has exited, and returns the error of exec.Cmd.Wait.
func (p *Process) Wait() error {
	<-p.exited
	return p.status
}

// WaitFor waits until the process has exited, and reports whether it did so in time.
func (p *Process) WaitFor(timeout time.Duration) bool {
	select {
	case <-p.exited:
		return true
	case <-time.After(timeout):
		return false
	}
}

// Signal sends a signal to the process group. It does nothing if the process has exited, because its ID may have been reused.
func (p *Process) Signal(s syscall.Signal) error {
	if p.Exited() {
		return nil
	}
	if err := signalGroup(p.process, s); !errors.Is(err, syscall.ESRCH) && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return nil
}

// Kill sends SIGKILL, so that a server can neither transfer leadership nor flush, and waits for the process to exit.
func (p *Process) Kill() error {
	if err := p.Signal(syscall.SIGKILL); err != nil {
		return err
	}
	<-p.exited
	return nil
}

// Stop shuts the process down gracefully by closing its standard input, and kills it after the timeout.
func (p *Process) Stop(timeout time.Duration) error {
	_ = p.stdin.Close() // it is already closed if the process has exited
	if p.WaitFor(timeout) {
		return nil
	}
	return p.Kill()
}

// LogTail returns the last lines of a log file, or the reason why it cannot be read.
func LogTail(logPath string, count int) string {
	data, err := os.ReadFile(logPath)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(data)), "\n")
	return strings.Join(lines[max(0, len(lines)-count):], "\n")
}
