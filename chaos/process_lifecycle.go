package chaos

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/hoistflags/hoist/internal/system/launcher"
)

// command returns the command that starts a machine's server.
func (ps *Processes) command(m *machine) *exec.Cmd {
	binary := ps.config.Binary
	if ps.config.Binaries != nil && ps.config.Binaries(m.name) != "" {
		binary = ps.config.Binaries(m.name)
	}
	var join []string
	expect := 0
	for _, other := range ps.nodes {
		join = append(join, other.gossip)
		if other.bootstraps {
			expect++
		}
	}
	if !m.bootstraps {
		expect = 0
	}
	server := launcher.Server{Name: m.name, Cluster: "chaos", HTTP: m.http, Peer: m.peer, Gossip: m.gossip, DataDir: m.data, Join: join,
		BootstrapExpect: expect, NoAuth: true}
	args := slices.Concat([]string{binary}, server.Args(), []string{"--dial-via", strings.Join(m.via, ",")}, ps.config.Args)
	if ps.config.Run != nil {
		args = append(ps.config.Run(m.name), args...)
	}
	return exec.Command(args[0], args[1:]...)
}

// start runs a supervised process on the machine. It does not need ps.mu, because only one caller starts a given machine.
func (ps *Processes) start(m *machine) error {
	process, err := launcher.Start(ps.command(m), m.log)
	if err != nil {
		return err
	}
	m.process, m.shouldRun, m.paused = process, true, false
	m.lifecycleEvents++
	ps.history.Mark(MarkStart, m.name, "")
	ps.wg.Go(func() { ps.supervise(m, process, process.Wait()) })
	return nil
}

// supervise restarts a process that exited on its own, as systemd would.
func (ps *Processes) supervise(m *machine, process *launcher.Process, why error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.ended || !m.shouldRun || m.process != process {
		return
	}
	text := "it stopped"
	if why != nil {
		text = why.Error()
	}
	ps.history.Mark(MarkExit, m.name, text)
	m.lifecycleEvents++
	if m.removed {
		m.shouldRun = false
		return
	}
	time.Sleep(100 * time.Millisecond) // RestartSec
	if err := ps.start(m); err != nil {
		ps.history.Mark("failed", m.name, err.Error())
	}
}

// Crash implements World: SIGKILL.
func (ps *Processes) Crash(node string) error {
	process := ps.stopSupervising(node)
	if process == nil {
		return nil
	}
	ps.history.Mark(MarkCrash, node, "")
	return process.Kill()
}

// Stop ends a process gracefully.
func (ps *Processes) Stop(node string) error {
	process := ps.stopSupervising(node)
	if process == nil {
		return nil
	}
	if err := process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	if !process.WaitFor(20 * time.Second) {
		return errors.Join(fmt.Errorf("%s does not stop", node), process.Kill())
	}
	return nil
}

// stopSupervising disables restarts of a node and returns its running process, or nil.
func (ps *Processes) stopSupervising(node string) *launcher.Process {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	m := ps.machine(node)
	if m == nil || !m.shouldRun {
		return nil
	}
	m.shouldRun = false
	m.lifecycleEvents++
	return m.process
}

// Restart implements World.
func (ps *Processes) Restart(node string) error {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if m := ps.machine(node); m != nil && !m.shouldRun && !m.removed {
		return ps.start(m)
	}
	return nil
}

// Pause implements World: SIGSTOP.
func (ps *Processes) Pause(node string) error { return ps.freeze(node, true) }

// Resume implements World: SIGCONT.
func (ps *Processes) Resume(node string) error { return ps.freeze(node, false) }

// freeze suspends or resumes a process.
func (ps *Processes) freeze(node string, suspend bool) error {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	m := ps.machine(node)
	if m == nil || !m.shouldRun || m.paused == suspend {
		return nil
	}
	m.paused = suspend
	m.lifecycleEvents++
	if suspend {
		return m.process.Signal(syscall.SIGSTOP)
	}
	return m.process.Signal(syscall.SIGCONT)
}
