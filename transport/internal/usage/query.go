package usage

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const readTopic = "usage.read"

// Limits of a query.
const (
	MaxWindow       = retention * time.Second
	MaxMinuteWindow = day * time.Second // the longest window that is resolved by minute
	MaxKeys         = 1000
)

// maxRequestKeys keeps a request between servers below 1 MiB. With more keys, counting their dependents, it selects all flags.
const maxRequestKeys = 5000

// The same limit applies to readRequest.Created. A request has more than MaxKeys entries there only if it has no Keys.
const (
	maxCreatedBytes   = 900 << 10
	createdEntryBytes = 24 // in JSON, without the key
)

// Values of UsageGap.kind.
const (
	gapUnreachable = "unreachable"
	gapStarted     = "started"
	gapLost        = "lost"
	gapLimit       = "limit"
	gapScope       = "scope"
)

// readRequest asks a server for its counts in one environment.
type readRequest struct {
	Scope     model.Scope
	Directory string // identifies the environment even on a server that has not applied its creation
	Start     int64  // the layout of the resulting block
	Step      int64
	Slots     int
	Focus     string
	Kinds     [kinds]bool
	Keys      []string // the flags to read; empty selects all
	Anonymous bool     // omits the applications of flags
	// Created has the creation revisions of the requested flags. The check of a deletion reads a flag that the state no longer has, and
	// whose last evaluations may not be drained yet.
	Created map[string]uint64
	Oldest  uint64 // the lowest creation revision of the objects that are read
}

type readResponse struct {
	Block     []byte
	StartedMs int64 // set if the server began counting too late for the request
	Losses    []span
}

func (r *readRequest) newBlock() *block {
	b := newBlock(r.Start, r.Step, r.Slots)
	b.focus = r.Focus
	return b
}

func (r *readRequest) selection() selection {
	keys := map[string]bool{}
	for _, key := range r.Keys {
		keys[key] = true
	}
	return selection{anonymous: r.Anonymous, keep: func(key recordKey) bool {
		return r.Kinds[key.kind] && (key.kind != kindFlag || len(keys) == 0 || keys[key.name])
	}}
}

// serveRead returns this server's counts, including the evaluations up to the moment of the call.
func (s *Store) serveRead(ctx context.Context, request []byte) ([]byte, error) {
	var r readRequest
	if err := json.Unmarshal(request, &r); err != nil {
		return nil, err
	}
	if _, ok := creationOf(r.Directory); !ok || r.Step <= 0 || r.Slots <= 0 || r.Slots > maxSlots {
		return nil, errEncoding
	}
	select {
	case s.reads <- struct{}{}:
		defer func() { <-s.reads }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	s.mu.Lock()
	m := s.meters[r.Scope]
	s.mu.Unlock()
	if m != nil {
		s.drain(r.Scope, m, r.Created)
	}
	if env, ok := s.cfg.State().Environment(r.Scope.Tenant, r.Scope.Environment); ok {
		s.notePreexisting(env)
	}
	b := r.newBlock()
	if err := s.history(r.Directory).read(ctx, b, r.selection(), time.Now().Unix()); err != nil {
		return nil, err
	}
	out := readResponse{Block: b.encode()}
	s.mu.Lock()
	if s.status.Preexisting > 0 && r.Oldest <= s.status.Preexisting && s.status.StartedMs > r.Start*1000 {
		out.StartedMs = s.status.StartedMs
	}
	out.Losses = slices.DeleteFunc(slices.Clone(s.status.Losses), func(period span) bool { return period.To < r.Start })
	s.mu.Unlock()
	return json.Marshal(out)
}

// readCluster returns the merged counts of all servers, and what they do not cover.
func (s *Store) readCluster(ctx context.Context, r *readRequest) (*block, *hoistv1.UsageCoverage) {
	request, _ := json.Marshal(r) // strings and numbers always encode
	responses, missing := s.cfg.Peers.QueryServers(ctx, readTopic, request)
	all, c := r.newBlock(), &hoistv1.UsageCoverage{Since: timestamp(r.Start)}
	for _, server := range slices.Sorted(maps.Keys(missing)) {
		addGap(c, gapUnreachable, server, nil, "server %s %s, so its counts are missing", server, missing[server])
	}
	for _, m := range s.cfg.Roster.Departed(responses, missing, time.Unix(r.Start, 0)) {
		until := max(m.Seen.Unix(), r.Start)
		addGap(c, gapLost, m.Name, &span{r.Start, until},
			"server %s was removed or replaced, and its counts up to %s are lost", m.Name, formatTime(until))
	}
	for _, server := range slices.Sorted(maps.Keys(responses)) {
		var response readResponse
		var b *block
		err := json.Unmarshal(responses[server], &response)
		if err == nil {
			b, err = decodeBlock(response.Block, selection{})
		}
		if err != nil {
			addGap(c, gapUnreachable, server, nil, "server %s sent unreadable counts: %v", server, err)
			continue
		}
		all.merge(b, selection{})
		if started := response.StartedMs / 1000; started > 0 {
			addGap(c, gapStarted, server, &span{r.Start, started}, "server %s has counted only since %s", server, formatTime(started))
		}
		addLosses(c, server, response.Losses)
		for _, period := range b.damaged {
			addGap(c, gapLost, server, &period, "server %s cannot read its counts from %s to %s, because a file is damaged", server,
				formatTime(period.From), formatTime(period.To))
		}
	}
	for k, what := range [kinds]string{kindFlag: "evaluations", kindUnknown: "unknown keys", kindAttribute: "attributes"} {
		if r.Kinds[k] && all.truncated[k] {
			addGap(c, gapLimit, "", nil, "some %s are missing, because a limit was reached", what)
		}
	}
	return all, c
}

// addLosses adds one gap that spans all periods whose counts a server lost.
func addLosses(c *hoistv1.UsageCoverage, server string, losses []span) {
	if len(losses) == 0 {
		return
	}
	all, seconds := losses[0], int64(0)
	for _, period := range losses {
		all, seconds = span{min(all.From, period.From), max(all.To, period.To)}, seconds+period.To-period.From
	}
	part := ""
	if len(losses) > 1 {
		part = fmt.Sprintf(" in %d periods (%s in total)", len(losses), time.Duration(seconds)*time.Second)
	}
	addGap(c, gapLost, server, &all, "server %s crashed or could not write, and lost what it counted%s between %s and %s", server, part,
		formatTime(all.From), formatTime(all.To))
}

func addGap(c *hoistv1.UsageCoverage, kind, server string, period *span, format string, args ...any) {
	gap := &hoistv1.UsageGap{Kind: kind, Server: server, Message: fmt.Sprintf(format, args...)}
	if period != nil {
		gap.From, gap.To = timestamp(period.From), timestamp(period.To)
	}
	c.Partial, c.Gaps = true, append(c.Gaps, gap)
}

// timestamp converts unix seconds. It returns nil for 0.
func timestamp(seconds int64) *timestamppb.Timestamp {
	if seconds == 0 {
		return nil
	}
	return &timestamppb.Timestamp{Seconds: seconds}
}

func formatTime(seconds int64) string { return time.Unix(seconds, 0).UTC().Format(time.RFC3339) }
