package client

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/report"
)

// Usage reporting. Clients evaluate in memory, so the cluster knows which flags are in use only if they report it.

// Use is the set of flags evaluated since the last call of Take, and whether the environment was read in bulk. The zero value is ready to
// use, and a nil Use records nothing.
type Use struct {
	flags sync.Map // set of *evaluator.Compiled; a pointer key avoids an allocation
	whole atomic.Bool
}

// Named records that a flag was evaluated by key. Recording it again costs one map lookup.
func (u *Use) Named(flag *evaluator.Compiled) {
	if u == nil {
		return
	}
	if _, noted := u.flags.Load(flag); !noted {
		u.flags.Store(flag, struct{}{})
	}
}

// Whole records a bulk read, which cannot be attributed to individual flags.
func (u *Use) Whole() {
	if u != nil && !u.whole.Load() {
		u.whole.Store(true)
	}
}

// Take returns the sorted keys of the recorded flags and whether a bulk read occurred, and clears the set.
func (u *Use) Take() (flags []string, whole bool) {
	u.flags.Range(func(key, _ any) bool {
		u.flags.Delete(key)
		flags = append(flags, key.(*evaluator.Compiled).Key())
		return true
	})
	slices.Sort(flags)
	return slices.Compact(flags), u.whole.Swap(false)
}

// newUsageReporter returns the reporter of a replica's status and usage.
func (r *Replica) newUsageReporter(cfg ReplicaConfig) *report.Reporter {
	return report.New(report.Config{
		Identity: cfg.identity(), SampleContexts: cfg.SampleContexts, Upstreams: r.upstreams, TakeFlags: r.use.Take, Logger: r.logger,
		Flags: r.LiveWithEarlyKills(),
		Position: func() report.Position {
			now := r.state.Load()
			return report.Position{Epoch: now.Epoch, Revision: now.Revision, Snapshot: now.snapshot, Unreadable: now.unreadable}
		},
	})
}

func (c ReplicaConfig) identity() report.Identity {
	return report.Identity{Application: c.Application, ApplicationVersion: c.ApplicationVersion, Instance: c.Instance, Edge: c.Edge}
}

// upstreams returns all upstreams, starting with the current or most recent one. It returns nil before the first connection attempt.
func (r *Replica) upstreams() (all []hoistv1connect.SyncServiceClient) {
	if r.upstream.Load() == nil {
		return nil
	}
	for _, node := range r.failoverOrder() {
		all = append(all, node.Sync)
	}
	return all
}

// failoverOrder returns all upstreams, starting with the current or most recent one if there is one.
func (r *Replica) failoverOrder() []*Services {
	current := max(0, slices.Index(r.nodes, r.upstream.Load()))
	return slices.Concat(r.nodes[current:], r.nodes[:current])
}
