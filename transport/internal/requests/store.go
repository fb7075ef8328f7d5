// Package requests keeps the request counts that SDKs report for rollouts. Each server holds the counts that it has received in memory,
// and the leader reads those of all servers for each measurement.
package requests

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/requesthealth"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/peers"
)

const (
	readTopic = "requests.read"

	// Applications beyond these limits in one rollout are counted together, under otherApplications.
	maxApplications   = 50   // that evaluate its flag
	maxReporters      = 1000 // including those that report only requests outside the comparison
	otherApplications = "(other)"

	// moveTime is how long the clients of a server that is down or cut off may need to report to another one.
	moveTime = time.Minute
)

// Store holds the counts of the live rollouts on one server. It is safe for concurrent use.
type Store struct {
	state   func() *fsm.State
	cluster peers.Cluster
	opened  time.Time

	mu           sync.Mutex // guards the fields below
	weights      map[labelKey]*weightRecord
	missingSince map[string]time.Time // the servers that did not respond to the last Read
}

// labelKey identifies one weight of one attempt of a rollout. A restored cluster can use a label again, but has another epoch.
type labelKey struct {
	Scope model.Scope `json:"scope"`
	Epoch string      `json:"epoch"`
	Label string      `json:"label"`
}

// weightRecord holds what a server knows about the applications under one label.
type weightRecord struct {
	recorders  map[string]*requesthealth.Recorder
	withCounts int                               // the number of recorders that have counts
	presence   map[string]requesthealth.Presence // on the leader; it is replaced, and never modified
}

// NewStore returns an empty Store, and serves it to the other servers.
func NewStore(state func() *fsm.State, cluster peers.Cluster) *Store {
	s := &Store{state: state, cluster: cluster, opened: time.Now(), weights: map[labelKey]*weightRecord{}}
	cluster.HandleQuery(readTopic, s.serveRead)
	return s
}

// rolloutOf returns the live rollout whose current label the key has, or nil.
func rolloutOf(state *fsm.State, key labelKey) *model.Rollout {
	env, ok := state.Environment(key.Scope.Tenant, key.Scope.Environment)
	if !ok || key.Epoch != state.Epoch() {
		return nil
	}
	_, id, _ := strings.Cut(model.BaseLabel(key.Label), model.OwnerRollout)
	if r, ok := env.Rollout(id); ok && r.Phase.Live() && r.Label() == key.Label {
		return r
	}
	return nil
}

// Add records a report that Check has accepted. It skips the entries under an outdated label, which every client sends after a step.
// An entry that contradicts its rollout is an error, and the others are still recorded.
func (s *Store) Add(scope model.Scope, report []*hoistv1.RequestCounts) (err error) {
	state := s.state()
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, entry := range report {
		key := labelKey{scope, state.Epoch(), entry.GetLabel()}
		switch r := rolloutOf(state, key); {
		case r == nil:
		case entry.GetFlag() != r.Flag || entry.GetVariant() != r.Candidate && entry.GetVariant() != r.Stable:
			err = malformed(fmt.Sprintf("requests[%d]", i), "expected the flag, the variant and the label of one evaluation result")
		default:
			counts, others := countsOf(entry, r)
			s.weight(key).add(entry.GetApplication(), time.Since(s.opened), &counts, others)
		}
	}
	return err
}

// weight returns the record of a label, and creates it if necessary. The caller holds s.mu.
func (s *Store) weight(key labelKey) *weightRecord {
	if s.weights[key] == nil { // a new label is the moment to free the outdated ones
		state := s.state()
		maps.DeleteFunc(s.weights, func(old labelKey, _ *weightRecord) bool { return rolloutOf(state, old) == nil })
		s.weights[key] = &weightRecord{recorders: map[string]*requesthealth.Recorder{}}
	}
	return s.weights[key]
}

// hasCapacityFor reports whether a report can be kept under the name of its application. Counts take far more memory than requests
// outside the comparison, so each has its own limit.
func (w *weightRecord) hasCapacityFor(application string, hasCounts bool) bool {
	if hasCounts {
		return w.recorders[application].HasCounts() || w.withCounts < maxApplications
	}
	return w.recorders[application] != nil || len(w.recorders) < maxReporters
}

// add records a report under its application, or beyond the limits under otherApplications. It ignores an empty report.
func (w *weightRecord) add(application string, now time.Duration, counts *requesthealth.Counts, others requesthealth.Others) {
	hasCounts := !counts.IsEmpty()
	if !hasCounts && others == (requesthealth.Others{}) {
		return
	}
	if !w.hasCapacityFor(application, hasCounts) {
		application = otherApplications
	}
	if hasCounts && !w.recorders[application].HasCounts() {
		w.withCounts++
	}
	if w.recorders[application] == nil {
		w.recorders[application] = requesthealth.NewRecorder(now)
	}
	w.recorders[application].Add(now, counts, others)
}

// Observe returns the presence of applications under a label, and remembers it for the next call.
func (s *Store) Observe(scope model.Scope, label string, observed map[string]requesthealth.Observation) map[string]requesthealth.Presence {
	s.mu.Lock()
	defer s.mu.Unlock()
	w, presence := s.weight(labelKey{scope, s.state().Epoch(), label}), map[string]requesthealth.Presence{}
	for name, o := range observed {
		presence[name] = w.presence[name].Next(o)
	}
	w.presence = presence
	return presence
}

func (s *Store) serveRead(_ context.Context, request []byte) ([]byte, error) {
	var key labelKey
	if err := json.Unmarshal(request, &key); err != nil {
		return nil, err
	}
	applications := map[string]*requesthealth.Periods{}
	s.mu.Lock()
	for name, recorder := range cmp.Or(s.weights[key], &weightRecord{}).recorders {
		applications[name] = recorder.Read(time.Since(s.opened))
	}
	s.mu.Unlock()
	return json.Marshal(applications)
}

// Read returns the counts of all servers under a label, without presence and crashes. It waits at most 2 s.
func (s *Store) Read(ctx context.Context, scope model.Scope, label string) requesthealth.Evidence {
	request, _ := json.Marshal(labelKey{scope, s.state().Epoch(), label}) // it has only strings
	responses, unreachable := s.cluster.QueryServers(ctx, readTopic, request)
	var missing []string
	for server := range unreachable {
		missing = append(missing, server)
	}
	sums := map[string]*requesthealth.Periods{}
	for server, response := range responses {
		var applications map[string]*requesthealth.Periods
		if json.Unmarshal(response, &applications) != nil {
			missing = append(missing, server)
			continue
		}
		for name, periods := range applications {
			if sums[name] != nil {
				periods.Add(sums[name])
			}
			sums[name] = periods
		}
	}
	slices.Sort(missing)
	return requesthealth.Evidence{Applications: sums, MissingServer: cmp.Or(missing...), LostServer: s.recordMissing(missing)}
}

// recordMissing remembers which servers are missing, and returns one that has been missing for less than moveTime, or "".
func (s *Store) recordMissing(servers []string) (justLost string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	since := map[string]time.Time{}
	for _, server := range servers {
		since[server] = cmp.Or(s.missingSince[server], time.Now())
		if time.Since(since[server]) < moveTime {
			justLost = server
		}
	}
	s.missingSince = since
	return justLost
}
