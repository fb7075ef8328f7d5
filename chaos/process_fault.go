package chaos

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hoistflags/hoist/internal/system/freeport"
)

// Rolling restarts every node of a process world gracefully, followers first and the leader last, and waits for each.
func Rolling() Nemesis {
	return Nemesis{Name: "rolling-restart", Group: "process", Run: func(ctx context.Context, w World, _ *rand.Rand) error {
		p, ok := w.(*Processes)
		if !ok {
			return errors.ErrUnsupported
		}
		return p.RollingRestart(ctx, 5*time.Second)
	}}
}

// RollingRestart restarts the nodes one at a time, and waits at most patience for each to catch up.
func (ps *Processes) RollingRestart(ctx context.Context, patience time.Duration) error {
	leader := ps.Leader()
	order := slices.DeleteFunc(ps.Nodes(), func(n string) bool { return n == leader })
	if leader != "" {
		order = append(order, leader)
	}
	for _, node := range order {
		if ctx.Err() != nil {
			return nil
		}
		if err := errors.Join(ps.Stop(node), ps.Restart(node)); err != nil {
			return err
		}
		for end := time.Now().Add(patience); time.Now().Before(end) && !ps.current(node); {
			if !pause(ctx, 20*time.Millisecond) {
				return nil
			}
		}
	}
	return nil
}

// current reports whether a node knows a leader and has applied everything that is committed.
func (ps *Processes) current(node string) bool {
	s := ps.status(node)
	if s == nil || s.GetLeader() == "" || s.GetPosition().GetAgeMs() > 1000 {
		return false
	}
	return s.GetApplied() >= s.GetCommit()
}

// Pid returns the process ID of a running node.
func (ps *Processes) Pid(node string) int {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.machine(node).process.Pid()
}

// MoveAll gives every machine new addresses; all of them must be down.
func (ps *Processes) MoveAll() error {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	var errs []error
	for _, m := range ps.nodes {
		if m.shouldRun {
			return errors.New("all machines must be down before their addresses change")
		}
		for _, p := range m.proxies {
			errs = append(errs, p.Close())
		}
		m.proxies, m.via = nil, nil
		addresses, err := freeport.Addresses(3)
		if err != nil {
			return err
		}
		m.http, m.peer, m.gossip = addresses[0], addresses[1], addresses[2]
	}
	return errors.Join(append(errs, ps.connectAll())...)
}
