// Package tokenuse keeps what an access review needs beyond the replicated state: when each token was last used, and the claims of workload
// bindings. Each server knows a part, and a review merges the parts of all servers.
package tokenuse

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hoistflags/hoist/internal/system/atomicfile"
	"github.com/hoistflags/hoist/transport/internal/peers"
)

const (
	topic = "token-use"

	saveInterval  = time.Minute // also the precision of a time of use
	mergeInterval = time.Hour   // a server that is lost takes at most this much of its record with it
)

// Config holds the dependencies of a Tracker.
type Config struct {
	Peers    peers.Cluster
	Path     string                              // of the file that outlasts a restart; empty: none
	TakeUsed func() []string                     // returns the IDs of the tokens that were used since the last call
	Exists   func(id string) bool                // reports whether the state has a token
	Claims   func() map[string]map[string]string // returns the claims of this server's bindings, by token ID
}

// Report holds the facts about tokens, by token ID.
type Report struct {
	LastUsed map[string]int64             `json:"lastUsed"` // unix ms
	Claims   map[string]map[string]string `json:"claims,omitempty"`
	Missing  []string                     `json:"-"` // sorted names of the servers that did not contribute
}

// Tracker records the last use of tokens on one server. It is safe for concurrent use.
type Tracker struct {
	cfg Config

	saving sync.Mutex // serializes writes of the file

	mu       sync.Mutex
	lastUsed map[string]int64
	unsaved  bool
}

// Open returns a tracker that serves the other servers' queries. If its file is unreadable, it returns an empty tracker and the error.
func Open(cfg Config) (*Tracker, error) {
	t := &Tracker{cfg: cfg, lastUsed: map[string]int64{}}
	cfg.Peers.HandleQuery(topic, func(context.Context, []byte) ([]byte, error) {
		t.collect()
		t.mu.Lock()
		defer t.mu.Unlock()
		return json.Marshal(Report{LastUsed: t.lastUsed, Claims: cfg.Claims()})
	})
	data, err := os.ReadFile(cfg.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return t, nil
	}
	var saved Report
	if err == nil {
		err = json.Unmarshal(data, &saved)
	}
	t.merge(saved.LastUsed)
	return t, err
}

// collect records the current time for the tokens that were used since the last call.
func (t *Tracker) collect() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range t.cfg.TakeUsed() {
		t.lastUsed[id], t.unsaved = time.Now().UnixMilli(), true
	}
}

func (t *Tracker) merge(lastUsed map[string]int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, at := range lastUsed {
		if at > t.lastUsed[id] {
			t.lastUsed[id], t.unsaved = at, true
		}
	}
}

// Gather returns the merged report of all servers, and keeps their times of use.
func (t *Tracker) Gather(ctx context.Context) Report {
	responses, missing := t.cfg.Peers.QueryServers(ctx, topic, nil)
	all := Report{Claims: map[string]map[string]string{}, Missing: slices.Collect(maps.Keys(missing))}
	for name, response := range responses {
		var part Report
		if json.Unmarshal(response, &part) != nil {
			all.Missing = append(all.Missing, name)
			continue
		}
		t.merge(part.LastUsed)
		maps.Copy(all.Claims, part.Claims) // an ID is derived from the claims, so servers cannot disagree
	}
	slices.Sort(all.Missing)
	t.mu.Lock()
	defer t.mu.Unlock()
	all.LastUsed = maps.Clone(t.lastUsed)
	return all
}

// Save writes the times of use to the file, if any has changed.
func (t *Tracker) Save() error {
	t.saving.Lock()
	defer t.saving.Unlock()
	t.collect()
	t.mu.Lock()
	saved, unsaved := Report{LastUsed: maps.Clone(t.lastUsed)}, t.unsaved
	t.unsaved = false
	t.mu.Unlock()
	if t.cfg.Path == "" || !unsaved {
		return nil
	}
	data, err := json.Marshal(saved)
	if err == nil {
		err = atomicfile.Write(t.cfg.Path, data, atomicfile.Options{})
	}
	if err != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.unsaved = true
	}
	return err
}

// Run saves the record and copies those of the other servers periodically, until ctx ends. It passes the errors of Save to warn.
func (t *Tracker) Run(ctx context.Context, warn func(error)) {
	save, merge := time.NewTicker(saveInterval), time.NewTicker(mergeInterval)
	defer save.Stop()
	defer merge.Stop()
	for {
		select {
		case <-save.C:
			if err := t.Save(); err != nil {
				warn(err)
			}
		case <-merge.C:
			t.Gather(ctx)
			t.mu.Lock()
			maps.DeleteFunc(t.lastUsed, func(id string, _ int64) bool { return !t.cfg.Exists(id) })
			t.mu.Unlock()
		case <-ctx.Done():
			return
		}
	}
}
