package clients

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/peers"
)

// A registry is lost when its server crashes or is removed. Each server therefore copies a part of it to its file and to the other servers:
// all edges, the uses of tokens, and a sample of the SDKs, which shows that the environment has clients whose confirmation is needed.

const (
	copiesTopic       = "clients.copies"
	maxCopiesPerQuery = 150 // keeps a request below 1 MiB
	sampledSDKs       = 10  // per environment
	// refreshCopiesEvery is how often the copies are renewed while no client comes or goes.
	refreshCopiesEvery = time.Minute
)

// clientCopy is the replicated record of a client. It has times instead of ages, which would drift each time that they are passed on.
type clientCopy struct {
	Scope    model.Scope `json:"scope"`
	Status   []byte      `json:"status"` // a hoistv1.ClientStatus
	LastSeen time.Time   `json:"lastSeen"`
	Lifetime lifetime    `json:"lifetime"`
}

// copyKey identifies a copy. A change to the set of keys is replicated at once.
type copyKey struct {
	scope   model.Scope
	session string
	closing bool
}

// copySet is the replicated part of a registry.
type copySet struct {
	clients    map[copyKey]clientCopy
	uses       map[useCopyKey]useCopy
	usesLostAt time.Time // only for the file
}

// differsFrom reports whether the sets differ in more than a periodic refresh would renew.
func (c copySet) differsFrom(other copySet) bool {
	return !c.usesLostAt.Equal(other.usesLostAt) ||
		!maps.EqualFunc(c.clients, other.clients, func(_, _ clientCopy) bool { return true }) ||
		!maps.EqualFunc(c.uses, other.uses, func(a, b useCopy) bool { return a.History.summary() == b.History.summary() })
}

// asSaved returns the file of a running server.
func (c copySet) asSaved() savedRegistry {
	return savedRegistry{
		Copies: slices.Collect(maps.Values(c.clients)), Uses: slices.Collect(maps.Values(c.uses)), UsesLostAt: &c.usesLostAt,
	}
}

// Replicate copies clients to the other servers, and to the file at path unless that is empty, until ctx ends. It passes errors to warn,
// and tries again later. It must have returned before Registry.Save is called.
func (d *Directory) Replicate(ctx context.Context, path string, warn func(error)) {
	tick := time.NewTicker(peers.PollInterval)
	defer tick.Stop()
	var previous copySet
	for copiedAt := time.Now(); ; {
		select {
		case <-tick.C:
		case <-d.registry.copiesDue():
		case <-ctx.Done():
			return
		}
		copies, err := d.registry.copies()
		if err != nil {
			warn(err)
			continue
		}
		if !copies.differsFrom(previous) && (len(copies.clients)+len(copies.uses) == 0 || time.Since(copiedAt) < refreshCopiesEvery) {
			continue
		}
		previous, copiedAt = copies, time.Now()
		if err := d.storeCopies(ctx, path, copies.asSaved()); err != nil {
			warn(err)
		}
	}
}

// storeCopies writes the file and sends the copies. A server that does not respond gets them with the next refresh.
func (d *Directory) storeCopies(ctx context.Context, path string, saved savedRegistry) (err error) {
	if path != "" {
		err = writeFile(path, saved)
	}
	return errors.Join(err, sendCopies(ctx, d.cluster, copiesTopic, saved.Copies), sendCopies(ctx, d.cluster, useCopiesTopic, saved.Uses))
}

func sendCopies[T any](ctx context.Context, cluster peers.Cluster, topic string, copies []T) error {
	for part := range slices.Chunk(copies, maxCopiesPerQuery) {
		request, err := json.Marshal(part)
		if err != nil {
			return err
		}
		cluster.QueryServers(ctx, topic, request)
	}
	return nil
}

func (d *Directory) serveCopies(_ context.Context, request []byte) ([]byte, error) {
	var copies []clientCopy
	if err := json.Unmarshal(request, &copies); err != nil {
		return nil, err
	}
	return nil, d.registry.mergeCopies(slices.DeleteFunc(copies, func(c clientCopy) bool {
		_, exists := d.state.Live(c.Scope.Tenant, c.Scope.Environment)
		return !exists
	}))
}

// copies returns what to replicate.
func (r *Registry) copies() (copySet, error) {
	copies := copySet{map[copyKey]clientCopy{}, map[useCopyKey]useCopy{}, r.usesLostTime()}
	for scope, e := range r.all() {
		if err := e.addCopies(scope, copies.clients); err != nil {
			return copySet{}, err
		}
		e.addUseCopies(scope, copies.uses)
	}
	return copies, nil
}

func (e *Environment) addCopies(scope model.Scope, copies map[copyKey]clientCopy) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := time.Now()
	e.expire(now)
	var edges, sample []identity // the sample has the lowest sessions, so that it rarely changes
	for id, one := range e.entries {
		switch s := one.status.Load(); {
		case isReportingEdge(s):
			edges = append(edges, id)
		case id.reports && !s.GetClosing() && (len(sample) < sampledSDKs || id.session < sample[sampledSDKs-1].session):
			sample = append(sample, id)
			slices.SortFunc(sample, func(a, b identity) int { return cmp.Compare(a.session, b.session) })
			sample = sample[:min(len(sample), sampledSDKs)]
		}
	}
	for _, id := range append(edges, sample...) {
		one := e.entries[id]
		one.copied = true
		if one.connections(now) > 0 {
			one.lifetime.extend(now)
		}
		s := one.status.Load()
		status, err := proto.Marshal(s)
		if err != nil {
			return err
		}
		copies[copyKey{scope, id.session, s.GetClosing()}] = clientCopy{scope, status, one.lastSeen, one.lifetime}
	}
	return nil
}

// mergeCopies records the clients that the registry lacks, or of which it has an older status.
func (r *Registry) mergeCopies(copies []clientCopy) error {
	for _, c := range copies {
		s := &hoistv1.ClientStatus{}
		if err := proto.Unmarshal(c.Status, s); err != nil {
			return err
		}
		s.Connections = 0 // they are counted where the client reports
		if time.Since(c.LastSeen) <= retentionOf(s) {
			r.Environment(c.Scope).mergeCopy(s, c)
		}
	}
	return nil
}

func (e *Environment) mergeCopy(s *hoistv1.ClientStatus, c clientCopy) {
	e.mu.Lock()
	defer e.mu.Unlock()
	one := e.entries[identityOf(s)]
	if one == nil || one.status.Load().GetSequence() < s.GetSequence() {
		one = e.store(s, time.Now().Add(-max(time.Since(c.LastSeen), 0)))
	}
	if one != nil {
		one.lifetime.extend(c.Lifetime.First)
		one.lifetime.extend(c.Lifetime.Last)
		if first := c.Lifetime.First; !first.IsZero() && first.Before(one.firstSeen) {
			one.firstSeen = first
		}
	}
}
