package demo

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/examples"
	"github.com/hoistflags/hoist/internal/system/freeport"
	"github.com/hoistflags/hoist/internal/system/launcher"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// The targets of examples/proxies. Each responds with its name.
const (
	oldVersion = "shop-v1"
	newVersion = "shop-v2"
)

// site is two versions of a shop behind HAProxy, and an edge that configures the proxy. Everything stops when the context passed to open
// ends.
type site struct {
	app     *command.App
	node    *remote.Node
	dir     string
	front   string                  // address of the proxy
	broken  atomic.Bool             // the new version fails every third request
	fail    context.CancelCauseFunc // called when a component exits
	running sync.WaitGroup
}

// open sets up examples/proxies on free ports, and returns when the proxy has applied the route.
func (s *site) open(ctx context.Context, admin string) error {
	self, errSelf := os.Executable()
	free, errPorts := freeport.Addresses(3)
	if err := errors.Join(errSelf, errPorts); err != nil {
		return err
	}
	s.front = free[0]
	addresses := strings.NewReplacer("127.0.0.1:8000", free[0], "127.0.0.1:8001", free[1], "127.0.0.1:8002", free[2])
	if err := errors.Join(s.copyExample(addresses), s.serve(ctx, oldVersion, free[1]), s.serve(ctx, newVersion, free[2])); err != nil {
		return err
	}
	var printed []byte
	for _, line := range []string{
		"apply flags.yaml",
		"route create shop --flag checkout --user cookie:uid --to stable=shop-v1,canary=shop-v2",
		"token create --kind edge -e dev --name web-1",
	} {
		c := s.command(ctx, self, line, admin)
		var err error
		if printed, err = c.Output(); err != nil {
			return fmt.Errorf("hoist %s: %w: %s", line, err, c.Stderr)
		}
	}
	edge := s.command(ctx, self, "edge --proxies-file proxies.yaml --upstream "+s.node.Base, strings.TrimSpace(string(printed)))
	if err := s.startEdge(edge); err != nil {
		return err
	}
	if err := s.start(s.command(ctx, "haproxy", "-db -f haproxy.cfg", "")); err != nil {
		return err
	}
	return s.awaitProxy(ctx)
}

func (s *site) copyExample(addresses *strings.Replacer) error {
	for _, name := range []string{"flags.yaml", "proxies.yaml", "haproxy.cfg"} {
		text, err := fs.ReadFile(examples.Files(), "proxies/"+name)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(s.dir, name), []byte(addresses.Replace(string(text))), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// serve runs one version of the shop.
func (s *site) serve(ctx context.Context, version, address string) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	var served atomic.Int64
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if version == newVersion && s.broken.Load() && served.Add(1)%3 == 0 {
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(w, version)
	})}
	context.AfterFunc(ctx, func() { _ = server.Close() }) // the demo has ended
	s.running.Go(func() { s.fail(server.Serve(listener)) })
	return nil
}

// command prints a command line and prepares the process. Its Stderr buffers the error output.
func (s *site) command(ctx context.Context, program, args, token string) *exec.Cmd {
	s.app.Notef("$ %s %s", filepath.Base(program), args)
	c := exec.CommandContext(ctx, program, strings.Fields(args)...)
	c.Dir, c.Stderr = s.dir, &strings.Builder{}
	c.Env = append(launcher.Environment(), "HOIST_ADDR="+s.node.Base, "HOIST_TOKEN="+token,
		"HOIST_ENV="+s.node.Environment, "HOIST_TENANT="+s.node.Tenant)
	return c
}

// startEdge returns when the edge has printed its address. By then it has written the script that HAProxy loads.
func (s *site) startEdge(c *exec.Cmd) error {
	c.Args = append(c.Args, "--http", "127.0.0.1:0", "--stop-with-stdin")
	_, errIn := c.StdinPipe() // stays open until this process exits
	stdout, errOut := c.StdoutPipe()
	if err := errors.Join(errIn, errOut, s.start(c)); err != nil {
		return err
	}
	bufio.NewScanner(stdout).Scan() // if the edge exits instead, start reports the error
	return nil
}

// start runs a process that must stay alive until the demo ends.
func (s *site) start(c *exec.Cmd) error {
	if err := c.Start(); err != nil {
		return err
	}
	s.running.Go(func() {
		err := c.Wait()
		s.fail(errors.Join(fmt.Errorf("%s exited: %s", c, c.Stderr), err))
	})
	return nil
}

// awaitProxy returns when the proxy has applied the route's current weights.
func (s *site) awaitProxy(ctx context.Context) error {
	for timing.SleepUntil(ctx, time.Now().Add(50*time.Millisecond)) {
		got, err := s.node.Routes.Get(ctx, &hoistv1.GetRouteRequest{Environment: s.node.Environment, Key: "shop"})
		if outputs := got.GetRoute().GetOutputs(); err != nil || len(outputs) > 0 && outputs[0].GetProblem() == "" {
			return err
		}
	}
	return ctx.Err()
}
