package usage

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/cleanup"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// ReadEvidence is Evidence with fresh counts from all servers, including the requests for flags that their callers did not find.
func (s *Store) ReadEvidence(ctx context.Context, env *fsm.Environment, now int64, period time.Duration) cleanup.Evidence {
	v := view{env: env}
	var unknownKeys sync.WaitGroup
	unknownKeys.Go(func() { // a query of its own, because the limits of unknown keys are no gaps in the counts of flags
		q := Query{Window: period, UnknownKeys: true}
		r, _ := newReadRequest(env, q, q.resolution())
		v.block, _ = s.readCluster(ctx, r)
	})
	e := Evidence(env, s.List(ctx, env, Query{Window: period, Flags: true}), now, period)
	unknownKeys.Wait()
	for _, key := range v.keysOf(kindUnknown) {
		flag, exists := env.Flag(key.name)
		if exists && slices.ContainsFunc(v.records[key].cells, func(c cell) bool { return int64(c.last) >= creationTime(env, flag)/1000 }) {
			counts := e.Counts[key.name]
			counts.NotFound = true
			e.Counts[key.name] = counts
		}
	}
	return e
}

// Evidence returns what an environment and its counts contribute to cleanup verdicts for the period that ends at now, in unix ms. counts
// is the response to a query for flags over that period.
func Evidence(env *fsm.Environment, counts *hoistv1.ListUsageResponse, now int64, period time.Duration) cleanup.Evidence {
	since := now - period.Milliseconds()
	decoded := map[string]cleanup.Flag{}
	e := cleanup.Evidence{Environment: env, Now: now, Since: since, SettledSince: since, Counts: map[string]cleanup.Counts{},
		Flag: func(key string) (cleanup.Flag, bool) {
			r, ok := env.Flag(key)
			if ok && decoded[key].Flag == nil {
				decoded[key] = cleanup.Flag{Flag: r.Flag(), CreatedAt: creationTime(env, r), UpdatedAt: r.UpdatedAt}
			}
			return decoded[key], ok
		}}
	for _, f := range counts.GetFlags() {
		e.Counts[f.GetKey()] = cleanup.Counts{Last: f.GetLastUsed().GetSeconds() * 1000, Variants: f.GetVariants()}
	}
	for _, r := range counts.GetBulkReaders() {
		if !r.GetReportsUsage() {
			e.Readers = append(e.Readers, cleanup.Reader{
				Application: r.GetApplication(),
				ClientToken: r.GetClientToken(),
				Scope:       r.GetScope(),
			})
		}
	}
	for _, g := range counts.GetCoverage().GetGaps() {
		gap := cleanup.Gap{Message: strings.TrimSuffix(g.GetMessage(), ".")}
		if g.GetTo() != nil {
			gap.Until = (g.GetTo().GetSeconds() + 1) * 1000 // it was rounded down
		}
		e.Gaps = append(e.Gaps, gap)
	}
	return e
}
