// Command hoist is a feature flag and progressive delivery system in one binary: the server with embedded Raft, its CLI, and a failover
// demo.
//
// main only handles signals, the version and the memory limit. The command tree is in internal/program; DESIGN.md describes the other
// packages.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/hoistflags/hoist/cmd/hoist/internal/build"
	"github.com/hoistflags/hoist/cmd/hoist/internal/program"
	"github.com/hoistflags/hoist/cmd/hoist/internal/server"
)

// The linker sets these, with -X main.version and -X main.commit. "go install" and "go build" leave them empty.
var version, commit string

func main() {
	build.Set(version, commit)
	server.LimitMemoryToContainer()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// Restore the default handler after the first signal, so that a second Ctrl-C terminates the process immediately.
	context.AfterFunc(ctx, stop)
	os.Exit(program.Run(ctx, os.Args[1:], nil, os.Stdout, os.Stderr))
}
