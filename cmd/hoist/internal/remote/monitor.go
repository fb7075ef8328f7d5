// This file checks the server of an open stream. A stream without changes is silent, and so is that of a server that hangs or is cut off.

package remote

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
)

const monitorInterval = 2 * time.Second

// ErrServerReplaced reports that a stream has left a stale server, and can be opened again at once.
var ErrServerReplaced = errors.New("the stream has left a stale server")

// Monitor blocks while the current server is the right one for a stream, and then returns the reason to leave it: the server does not
// respond, ErrServerReplaced, or ctx has ended. It keeps a stale server if no other is up to date.
func (n *Node) Monitor(ctx context.Context) error {
	const path = "/readyz?current"
	p := n.pool
	own := p.selected()
	for timing.SleepUntil(ctx, time.Now().Add(monitorInterval)) {
		status, err := p.probe(ctx, own, path, StaleAfter)
		if err != nil {
			return failure.Unresponsive(own.addr, true)
		}
		if status != http.StatusServiceUnavailable {
			continue
		}
		for i, other := range p.servers {
			if other.base == own.base {
				continue
			}
			if status, err := p.probe(ctx, other, path, monitorInterval); err == nil && status == http.StatusOK {
				p.current.Store(int32(i))
				return ErrServerReplaced
			}
		}
	}
	return ctx.Err()
}

// CloseIdleConnections makes the next request open a new connection, for which a load balancer can choose another server.
func (n *Node) CloseIdleConnections() { n.pool.closeIdleConnections() }
