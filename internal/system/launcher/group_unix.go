//go:build unix

package launcher

import (
	"os"
	"os/exec"
	"syscall"
)

// setOwnGroup puts the child in its own process group. That shields it from Ctrl-C, so that the parent can run its final checks, and lets
// one signal reach a tracer and its tracee.
func setOwnGroup(c *exec.Cmd) { c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

func signalGroup(p *os.Process, s syscall.Signal) error { return syscall.Kill(-p.Pid, s) }
