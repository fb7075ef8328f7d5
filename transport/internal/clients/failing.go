package clients

import (
	"context"
	"sync"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// A kill names the servers and edges that it may not reach, and must not wait for a query. This file provides what is known beforehand.

// The pause between two checks of the edges is edgeCheckPause, or more if many environments have edges.
const (
	edgeCheckPause               = time.Second
	edgeCheckPausePerEnvironment = 50 * time.Millisecond
)

// FailingServers returns the fault of each server that may be missing writes, by name. It never blocks.
func (d *Directory) FailingServers() map[string]string {
	if cluster, ok := d.cluster.(interface{ FailingServers() map[string]string }); ok {
		return cluster.FailingServers()
	}
	return nil
}

// ServerFailedWithin reports whether FailingServers has named a server within a period. It never blocks.
func (d *Directory) ServerFailedWithin(period time.Duration) bool {
	at := d.serverFailedAt.Load()
	return at != nil && time.Since(*at) <= period
}

// LostEdges returns the edges of an environment that were disconnected or silent at the last check, each with a predicate as its Reason.
// It never blocks. The result is shared.
func (d *Directory) LostEdges(scope model.Scope) []Client {
	if lost := d.lostEdges.Load(); lost != nil {
		return (*lost)[scope]
	}
	return nil
}

// WatchEdges keeps the results of LostEdges and ServerFailedWithin current until ctx ends. Every server has copies of all edges, so an
// environment without edges costs no query.
func (d *Directory) WatchEdges(ctx context.Context) {
	for pause := edgeCheckPause; ; {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		if len(d.FailingServers()) > 0 {
			d.serverFailedAt.Store(new(time.Now()))
		}
		lost := map[model.Scope][]Client{}
		var mu sync.Mutex
		var checks sync.WaitGroup
		for scope, e := range d.registry.all() {
			if len(e.edges()) == 0 {
				continue
			}
			checks.Go(func() {
				edges := d.findLostEdges(ctx, scope)
				mu.Lock()
				defer mu.Unlock()
				lost[scope] = edges
			})
		}
		checks.Wait()
		d.lostEdges.Store(&lost)
		pause = max(edgeCheckPause, time.Duration(len(lost))*edgeCheckPausePerEnvironment)
	}
}

func (d *Directory) findLostEdges(ctx context.Context, scope model.Scope) (lost []Client) {
	for _, s := range d.gather(ctx, query{Scope: scope, OnlyEdges: true}).clients {
		c := clientOf(s)
		if !isReportingEdge(s) || c.Connections > 0 && c.Heard <= silentAfter {
			continue
		}
		c.Reason = "is not connected to a server that responds"
		if c.Connections > 0 {
			c.Reason = "has not reported for " + c.Heard.Round(time.Second).String()
		}
		lost = append(lost, c)
	}
	sortClients(lost)
	return lost
}

// edges returns the statuses of the edges that report their revisions.
func (e *Environment) edges() (list []*hoistv1.ClientStatus) {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := time.Now()
	for _, one := range e.entries {
		if s := one.status.Load(); isReportingEdge(s) && (one.streams > 0 || now.Sub(one.lastSeen) <= retentionOf(s)) {
			list = append(list, one.statusAt(now))
		}
	}
	return list
}
