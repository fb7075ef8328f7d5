//go:build !unix

package launcher

import (
	"os"
	"os/exec"
	"syscall"
)

// setOwnGroup does nothing on systems without process groups.
func setOwnGroup(*exec.Cmd) {}

func signalGroup(p *os.Process, s syscall.Signal) error { return p.Signal(s) }
