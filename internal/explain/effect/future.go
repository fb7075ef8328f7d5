package effect

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	"github.com/hoistflags/hoist/internal/schedules/calendar"
)

// The work on timelines is counted in comparisons of one flag at one moment. The reference states the limits.
const (
	stepCost  = 5 // of one transition of the state machine
	maxWork   = 20_000
	quickWork = 2_000 // for an effect that examines no more than maxListed flags
)

// future finds the pending changes that matter to a flag, and shares their timelines between the flags of one write.
type future struct {
	state      *fsm.State
	present    *describer
	isOneSided bool // there is no write, so only the side after it is played
	isPast     bool
	countsKeys bool
	start      int64     // the time of the write, in unix ms
	now        time.Time // decides whether a date needs its year
	workLeft   int
	deadline   time.Time   // zero for none
	admit      func() bool // if not nil, it is called for all work, and ends the timeline by returning false

	requests []fsm.ScheduledChange
	writers  map[string][]int // indexes of the requests that write a node
	users    map[string][]int // indexes of the requests that depend on a node; nil until usersOf needs them
	proposed *fsm.Change      // the request whose own effect is described, if that begins later

	// willFail reports whether the proposed request has a conflict at its start time; the timelines apply it nevertheless. Finding out
	// runs all earlier requests, so it is done on demand.
	willFail func() bool

	written   []string            // the nodes of the write; set by addDeferred
	referrers map[string][]string // the cache of writtenReferrers

	pending   map[string]*pending // by the flags and requests
	ofRequest map[int]*pending    // of the flags that a request writes, by its index
	calendars map[*model.Schedule]*calendar.Calendar
	delivery  delivery

	user    *evaluator.Context       // of a forecast; otherwise nil
	skipped map[string]enddate.Dates // the cache of skippedDates, with an entry for each dated node of a timeline
}

// pending is everything that is going to change what a flag serves. Flags with the same pending changes share one value.
type pending struct {
	flags    []string // the flags that have overrides, or that a request writes
	dated    []string // the nodes that have end dates
	requests []fsm.ScheduledChange
	nodes    []string // those flags, and the items that they and the requests depend on

	contingencies []contingency
	timelines     map[string]*timeline // by scenario
}

func newFuture(state *fsm.State, write *fsm.WriteEffect, options Options) *future {
	f := &future{state: state, present: &describer{write: write}, now: options.Now, workLeft: maxWork, deadline: options.Deadline}
	f.isPast, f.countsKeys = options.WrittenAt > 0, options.CountKeys
	if f.now.IsZero() {
		f.now = time.UnixMilli(max(time.Now().UnixMilli(), state.Now()))
	}
	f.start = cmp.Or(options.WrittenAt, f.now.UnixMilli())
	if options.Limit > 0 && options.Limit <= maxListed {
		f.workLeft = quickWork
	}
	if c := options.Request; c != nil && c.Open() && c.StartTime() > f.start {
		env, _ := state.Environment(f.scope().Tenant, f.scope().Environment)
		f.willFail = sync.OnceValue(func() bool { return state.CertainConflict(env, options.Request) != nil })
		if c.NotBefore == 0 { // the last approval will schedule it
			scheduled := *c
			scheduled.Status, scheduled.NotBefore, c = fsm.ChangeScheduled, c.StartAt, &scheduled
		}
		f.state = state.SharingForks() // both sides are the same until the request runs
		f.proposed, f.present.write = c, &fsm.WriteEffect{Before: write.Before, After: write.Before}
	}
	f.requests = state.ScheduledChanges(f.present.write, f.proposed)
	if len(f.requests) > 0 {
		f.writers, f.ofRequest = make(map[string][]int, len(f.requests)), map[int]*pending{}
	}
	for i, r := range f.requests {
		if r.Before != nil && r.Before.ID == options.Cancelled {
			f.requests[i].After = nil
		}
		for _, node := range r.Writes {
			f.writers[node] = append(f.writers[node], i)
		}
	}
	return f
}

func (f *future) scope() model.Scope { return f.present.write.After.Scope() }

// spend counts work, and reports whether it is within the limit.
func (f *future) spend(work int) bool {
	f.workLeft -= work
	return f.workLeft >= 0 && (f.deadline.IsZero() || time.Now().Before(f.deadline)) && (f.admit == nil || f.admit())
}

// pendingOf returns the pending changes of a flag, or nil if there are none. flags is the flag with those that it depends on now.
func (f *future) pendingOf(flags []string) *pending {
	writers := f.writers[itemnode.Flag(flags[0])]
	if len(writers) == 0 {
		return f.findPending(flags)
	}
	if f.ofRequest[writers[0]] == nil { // a request applies as a whole, so all its flags have the same pending changes
		f.ofRequest[writers[0]] = f.findPending(flags)
	}
	return f.ofRequest[writers[0]]
}

func (f *future) findPending(flags []string) *pending {
	var requests []int
	if len(f.requests) > 0 {
		flags, requests = f.addRequests(itemnode.Flag(flags[0]))
	}
	return f.pendingFor(flags, requests)
}

// pendingFor returns the pending changes that consist of the overrides and end dates of some flags and of some requests, or nil.
func (f *future) pendingFor(flags []string, requests []int) *pending {
	var changing []string
	dated := f.datedNodes(flags, requests)
	roots := slices.Clone(dated)
	for _, key := range flags {
		was, is := f.present.write.Before.Flag(key), f.present.write.After.Flag(key)
		if len(f.writers[itemnode.Flag(key)])+len(was.Overrides)+len(is.Overrides) > 0 {
			changing, roots = append(changing, key), append(roots, itemnode.Flag(key))
		}
	}
	if len(changing)+len(requests)+len(dated) == 0 {
		return nil
	}
	slices.Sort(changing)
	p, names := &pending{flags: changing, dated: dated, timelines: map[string]*timeline{}}, slices.Concat(changing, dated)
	for _, i := range requests {
		r := f.requests[i]
		p.requests, names = append(p.requests, r), append(names, requestOwner(cmp.Or(r.After, r.Before)))
		roots = slices.Concat(roots, r.Uses, slices.Collect(maps.Keys(reachable(r.Writes, f.writtenReferrers))))
	}
	name := strings.Join(names, " ")
	if known, ok := f.pending[name]; ok {
		return known
	}
	if f.pending == nil {
		f.pending, f.calendars = map[string]*pending{}, map[*model.Schedule]*calendar.Calendar{}
		f.skipped = map[string]enddate.Dates{}
	}
	for _, node := range slices.Sorted(maps.Keys(reachable(roots, f.referencesOf))) {
		if _, isFlag := splitNode(node); isFlag || len(requests) > 0 || slices.Contains(dated, node) { // a segment can be large
			p.nodes = append(p.nodes, node)
		}
	}
	p.contingencies, f.pending[name] = f.contingenciesOf(p), p
	return p
}

// addRequests returns the flags and the indexes of the requests that can matter to some nodes. A request applies as a whole, so everything
// that it writes or uses matters.
func (f *future) addRequests(roots ...string) (flags []string, requests []int) {
	nodes := reachable(roots, func(node string) []string {
		next := f.referencesOf(node)
		for _, i := range f.writers[node] {
			if !slices.Contains(requests, i) {
				requests, next = append(requests, i), slices.Concat(next, f.requests[i].Writes, f.requests[i].Uses)
				next = append(next, f.dependentWrites(i)...)
			}
		}
		return next
	})
	f.spend(len(nodes) / 10)
	for node := range nodes {
		if flag, isFlag := splitNode(node); isFlag {
			flags = append(flags, flag)
		}
	}
	slices.Sort(requests)
	return flags, requests
}

// dependentWrites returns the nodes that are written by the requests that depend on what a request writes. If such a request runs first,
// it changes the audience of that request, which then loses its approvals.
func (f *future) dependentWrites(request int) (nodes []string) {
	seen := map[int]bool{request: true}
	for _, node := range f.requests[request].Writes {
		for _, i := range f.usersOf(node) {
			if !seen[i] {
				seen[i], nodes = true, append(nodes, f.requests[i].Writes...)
			}
		}
	}
	return nodes
}

// usersOf returns the indexes of the requests that write a node, or depend on it.
func (f *future) usersOf(node string) []int {
	if f.users == nil {
		f.users = make(map[string][]int, len(f.requests))
		var queue []string
		for i, r := range f.requests { // every write does this, so it shares one queue and needs no set of visited nodes
			queue = append(append(queue[:0], r.Writes...), r.Uses...)
			for next := 0; next < len(queue); next++ {
				if users := f.users[queue[next]]; len(users) == 0 || users[len(users)-1] != i {
					f.users[queue[next]], queue = append(users, i), append(queue, f.referencesOf(queue[next])...)
				}
			}
		}
	}
	return f.users[node]
}

// referencesOf returns the nodes that a node refers to before or after the write, including the rings of its rollouts.
func (f *future) referencesOf(node string) []string {
	key, isFlag := splitNode(node)
	if !isFlag {
		pair := f.present.segment(key)
		return appendNodes(appendNodes(nil, pair.before.references()), pair.after.references())
	}
	return append(f.present.write.Before.References(key), f.present.write.After.References(key)...)
}

// timelineOf returns the whole timeline of a scenario.
func (f *future) timelineOf(p *pending, scenario []contingency) *timeline {
	name := ""
	for _, c := range scenario {
		name += c.flag + " " + c.owner + " "
	}
	if p.timelines[name] == nil {
		p.timelines[name] = f.play(p, scenario, forever)
	}
	return p.timelines[name]
}

// addDeferred adds the flags that a write affects although it changes nothing that they evaluate now: those that tokens gain or lose, and
// those of the scheduled requests whose outcome it can change. complete is false if there are more than limit.
func (f *future) addDeferred(write *fsm.WriteEffect, affected []fsm.AffectedFlag, limit int) (_ []fsm.AffectedFlag, complete bool) {
	written := write.WrittenNodes()
	f.written = written
	if len(f.requests) == 0 && len(written) == 1 && len(affected) == 1 && affected[0].Written {
		return affected, true
	}
	listed, added := make(map[string]bool, len(affected)), 0
	for _, a := range affected {
		listed[a.Key] = true
	}
	add := func(key string, isWritten bool) {
		if added++; added <= limit {
			affected = append(affected, fsm.AffectedFlag{Key: key, Owners: ownersOf(write, key), Written: isWritten})
		}
		listed[key] = true
	}
	for _, node := range written {
		if key, isFlag := splitNode(node); isFlag && !listed[key] && added <= limit && f.mayChangeDelivery(write, key) {
			add(key, true)
		}
	}
	var disturbed []string
	for _, r := range f.reachedRequests(written) {
		disturbed = append(disturbed, r.Writes...)
	}
	keys := slices.Collect(write.Dependents(disturbed...))
	for _, node := range disturbed {
		if key, isFlag := splitNode(node); isFlag {
			keys = append(keys, key)
		}
	}
	for _, key := range keys {
		if _, isWritten := slices.BinarySearch(written, itemnode.Flag(key)); !listed[key] {
			add(key, isWritten)
		}
	}
	if added > 0 {
		slices.SortFunc(affected, func(a, b fsm.AffectedFlag) int { return strings.Compare(a.Key, b.Key) })
	}
	return affected, added <= limit
}

// ownersOf returns the owners of a flag before and after a write, sorted.
func ownersOf(write *fsm.WriteEffect, key string) (owners []string) {
	for _, view := range []*fsm.EnvironmentView{write.Before, write.After} {
		if f := view.Flag(key).Definition; f != nil && f.Owner != "" {
			owners = appendOnce(owners, f.Owner)
		}
	}
	slices.Sort(owners)
	return owners
}
