package server

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"syscall"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/internal/system/gate"
)

// listen opens the API's listener and adds a hint to common errors, such as a port that is in use.
func listen(ctx context.Context, addr string) (net.Listener, error) {
	var lc net.ListenConfig
	listener, err := lc.Listen(ctx, "tcp", addr)
	if err == nil {
		return gate.Listen(listener), nil
	}
	var opErr *net.OpError
	reason := err.Error()
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, failure.New("--http 127.0.0.1:0 for any free port", "cannot listen on %s: the address is in use", addr)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return nil, failure.New("--http with an address of this machine, or 127.0.0.1:0 for any free port",
			"cannot listen on %s: this machine has no such address", addr)
	case errors.Is(err, fs.ErrPermission):
		return nil, failure.New("--http with a port above 1023, for example 127.0.0.1:7700",
			"cannot listen on %s: this user may not use that port", addr)
	case errors.As(err, &opErr):
		reason = opErr.Err.Error()
	}
	return nil, failure.New("--http HOST:PORT, for example 127.0.0.1:7700", "cannot listen on %s: %s", addr, reason)
}
