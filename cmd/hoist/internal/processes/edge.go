package processes

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/hoistflags/hoist/internal/system/launcher"
)

// Edge is an edge process that does not authenticate its clients.
type Edge struct {
	*launcher.Process
	HTTP string // host and port
}

// StartEdge starts an edge for the default environment with s as its upstream, and returns when it listens. name is its instance.
// token is for the upstream, and may be empty.
func (s *Server) StartEdge(name, token string) (*Edge, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("locating the hoist executable: %w", err)
	}
	cmd := exec.Command(self, "edge", "--stop-with-stdin", "--insecure-no-auth", "--upstream", s.HTTP, "--http", "127.0.0.1:0",
		"--data-dir", filepath.Join(s.Dir, name))
	cmd.Env = []string{"HOIST_INSTANCE=" + name, "HOIST_TOKEN=" + token}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	process, err := launcher.Start(cmd, "")
	if err != nil {
		return nil, fmt.Errorf("starting %s: %w", name, err)
	}
	url, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s did not print its address: %w", name, err), process.Kill())
	}
	return &Edge{process, strings.TrimPrefix(strings.TrimSpace(url), "http://")}, nil
}
