package peers

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hoistflags/hoist/internal/system/sealed"
)

// PollInterval is how often Roster.Poll must be called.
const PollInterval = 5 * time.Second

const (
	rosterTopic     = "roster"
	rosterRetention = 32 * 24 * time.Hour // longer than the longest window of usage counts
	rosterSaveEvery = time.Minute
)

// Member is a current or former server of the cluster.
type Member struct {
	Name string    `json:"name"`
	Seen time.Time `json:"seen"` // when it was last known to be a member
}

// rosterState is the content of the file, and the response to a poll. An ID identifies a data directory, because a server's replacement can
// have its name.
type rosterState struct {
	ID      string            `json:"id"`
	Members map[string]Member `json:"members"` // by ID
}

// Roster remembers the servers that have been members. The data that a server keeps outside the log leaves the cluster with it, so the
// results of queries are incomplete afterwards. Servers exchange their rosters. A Roster is safe for concurrent use.
type Roster struct {
	cluster Cluster
	path    string

	mu      sync.Mutex // guards the fields below
	state   rosterState
	savedAt time.Time
	saved   int // number of members in the file
}

// OpenRoster loads a roster and serves it to the other servers. With an empty path it is kept in memory. The roster is usable even after an
// error, but the other servers then take this server for a replacement.
func OpenRoster(cluster Cluster, path string) (*Roster, error) {
	r := &Roster{cluster: cluster, path: path}
	var err error
	if path != "" {
		var data []byte
		if data, err = sealed.Read(path); err == nil {
			err = json.Unmarshal(data, &r.state)
		} else if errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	if r.state.ID == "" || r.state.Members == nil {
		r.state = rosterState{rand.Text(), map[string]Member{}}
		err = errors.Join(err, r.save())
	}
	cluster.HandleQuery(rosterTopic, func(context.Context, []byte) ([]byte, error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		return json.Marshal(r.state)
	})
	return r, err
}

// Poll records the current members, and those that the other servers remember. It returns an error if the file cannot be written. Calls
// must not overlap.
func (r *Roster) Poll(ctx context.Context) error {
	responses, missing := r.cluster.QueryServers(ctx, rosterTopic, nil)
	now := time.Now()
	r.mu.Lock()
	members := r.state.Members
	note := func(id string, m Member) {
		if !m.Seen.Before(members[id].Seen) {
			members[id] = m
		}
	}
	for name, response := range responses {
		var peer rosterState
		if json.Unmarshal(response, &peer) != nil {
			continue // it is then like a server that does not respond
		}
		for id, m := range peer.Members {
			note(id, m)
		}
		note(peer.ID, Member{plainName(name), now})
	}
	for name := range missing { // an unreachable member may still be serving clients
		for id, m := range members {
			if m.Name == plainName(name) && !r.isReplaced(m) {
				note(id, Member{m.Name, now})
			}
		}
	}
	maps.DeleteFunc(members, func(_ string, m Member) bool { return now.Sub(m.Seen) > rosterRetention })
	due := len(members) != r.saved || len(members) > 1 && now.Sub(r.savedAt) >= rosterSaveEvery
	if due {
		r.saved, r.savedAt = len(members), now
	}
	r.mu.Unlock()
	if !due {
		return nil
	}
	return r.save()
}

func (r *Roster) save() error {
	if r.path == "" {
		return nil
	}
	r.mu.Lock()
	state := rosterState{r.state.ID, maps.Clone(r.state.Members)}
	r.mu.Unlock()
	return sealed.Write(r.path, func(w io.Writer) error { return json.NewEncoder(w).Encode(state) })
}

// plainName removes the ID that QueryServers appends if two servers have the same name.
func plainName(name string) string {
	name, _, _ = strings.Cut(name, " (")
	return name
}

// isReplaced reports whether a later server has the member's name. The caller holds r.mu.
func (r *Roster) isReplaced(m Member) bool {
	for _, other := range r.state.Members {
		if other.Name == m.Name && other.Seen.After(m.Seen) {
			return true
		}
	}
	return false
}

// Departed returns the servers that were members after since, and have no part in the given result of QueryServers. It returns none while a
// server is missing: that server may be listed by its ID, and the result is incomplete in any case. A nil Roster returns none.
func (r *Roster) Departed(responses map[string][]byte, missing map[string]string, since time.Time) (departed []Member) {
	if r == nil || len(missing) > 0 {
		return nil
	}
	present := map[string]bool{}
	for name := range responses {
		present[plainName(name)] = true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.state.Members {
		if m.Seen.Add(PollInterval).After(since) && (!present[m.Name] || r.isReplaced(m)) {
			departed = append(departed, m)
		}
	}
	slices.SortFunc(departed, func(a, b Member) int { return cmp.Or(strings.Compare(a.Name, b.Name), a.Seen.Compare(b.Seen)) })
	return departed
}
