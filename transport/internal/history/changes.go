package history

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// Result is a flag's result for a context. Flag is nil if the flag was not served.
type Result struct {
	Flag *evaluator.Compiled
	evaluator.Result
}

// same reports whether an application would see no difference, apart from the reason.
func (r Result) same(other Result) bool {
	return (r.Flag == nil) == (other.Flag == nil) && r.Variant == other.Variant && r.ErrorCode == other.ErrorCode &&
		r.HasValue == other.HasValue && r.Value.Equal(other.Value)
}

// Change is a write that changed a flag's result.
type Change struct {
	Revision      uint64
	At            int64 // leader time, unix ms
	Before, After Result
	Causes        []model.Audit
}

// ChangedFlag lists the changes of one flag's result.
type ChangedFlag struct {
	Key         string
	Changes     []Change // the newest changes, oldest first
	Total       int
	ChangedBack bool // the current result equals the one at the point
}

const (
	maxCauses  = 10      // per change
	maxChanges = 100_000 // of all flags together
)

// flagTrack follows the result of one flag through a replay.
type flagTrack struct {
	ChangedFlag
	first, last           Result
	firstKnown, lastKnown bool
	unknown               string // the first reason why its result was unknown
}

// tracker follows the results of all flags, or of one, through a replay.
type tracker struct {
	replay
	context   *evaluator.Context
	only      string
	limit     int
	kept      int // number of changes in flags
	flags     map[string]*flagTrack
	referrers map[node][]node // every reference that any version had; a superfluous one only costs an evaluation
	linked    map[[2]node]bool
}

// Changes replays the writes since the point, and returns the flags whose result changed for a context, and those whose result was unknown
// at some time. Both are sorted by key. If key is not empty, only that flag is followed. limit is the number of changes to keep per flag.
func (p *Past) Changes(
	ctx context.Context, subject *evaluator.Context, key string, limit int,
) (changed []ChangedFlag, unknown []Unknown, err error) {
	if _, seen := p.objects[flagNode(key)]; key != "" && !seen && p.currentRecord(flagNode(key)) == nil {
		return nil, nil, unavailable(p.point, "flag %q has not existed since then; check the key and the environment", key)
	}
	view, err := p.View()
	if err != nil {
		return nil, nil, err
	}
	t := &tracker{replay: replay{p, view, maps.Clone(p.objects)}, context: subject, only: key, limit: limit,
		flags: map[string]*flagTrack{}, referrers: map[node][]node{}, linked: map[[2]node]bool{}}
	for _, s := range view.Snapshot.Segments() {
		t.link(segmentNode(s.Key()))
	}
	for _, flag := range view.Keys() {
		if t.link(flagNode(flag)); t.follows(flagNode(flag)) {
			f := t.track(flag)
			f.first, f.unknown = t.evaluate(flag)
			f.firstKnown = f.unknown == ""
			f.last, f.lastKnown = f.first, f.firstKnown
		}
	}
	step := func(write []model.Written) error { return cmp.Or(ctx.Err(), t.step(write)) }
	if err := p.scan(ctx, step); err != nil {
		return nil, nil, err
	}
	for _, flag := range slices.Sorted(maps.Keys(t.flags)) {
		f := t.flags[flag]
		if f.Total > 0 {
			f.ChangedBack = f.firstKnown && f.lastKnown && f.first.same(f.last)
			changed = append(changed, f.ChangedFlag)
		}
		if f.unknown != "" {
			unknown = append(unknown, Unknown{flag, f.unknown})
		}
	}
	return changed, unknown, nil
}

func (t *tracker) follows(n node) bool {
	return n.kind == model.ObjectFlag && (t.only == "" || t.only == n.key)
}

// track returns the track of a flag. A new track starts with a flag that is not served.
func (t *tracker) track(key string) *flagTrack {
	if t.flags[key] == nil {
		t.flags[key] = &flagTrack{ChangedFlag: ChangedFlag{Key: key}, firstKnown: true, lastKnown: true}
	}
	return t.flags[key]
}

// link adds an object's current references to referrers.
func (t *tracker) link(from node) {
	for _, to := range references(t.view.Snapshot, from) {
		if edge := [2]node{from, to}; !t.linked[edge] {
			t.linked[edge], t.referrers[to] = true, append(t.referrers[to], from)
		}
	}
}

func (t *tracker) evaluate(key string) (result Result, unknown string) {
	result.Flag, unknown = t.view.Served(key)
	if result.Flag != nil {
		result.Result = t.view.Snapshot.EvaluateCompiled(result.Flag, t.context)
	}
	return result, unknown
}

// step applies one write and evaluates the flags that depend on what it changed.
func (t *tracker) step(write []model.Written) error {
	before := t.view.Snapshot
	causes, err := t.apply(write)
	if err != nil {
		return err
	}
	touched := slices.Collect(maps.Keys(causes))
	for _, n := range touched {
		t.link(n)
	}
	for _, n := range reachable(touched, func(n node) []node { return t.referrers[n] }) {
		if !t.follows(n) {
			continue
		}
		f := t.track(n.key)
		result, unknown := t.evaluate(n.key)
		if unknown == "" && f.lastKnown && !result.same(f.last) {
			f.Total++
			f.Changes = append(f.Changes, Change{write[0].Index, write[0].At, f.last, result, t.causesOf(n.key, before, causes)})
			if len(f.Changes) > t.limit {
				f.Changes = f.Changes[1:]
			} else {
				t.kept++
				if t.kept > maxChanges {
					return &model.Error{
						Kind:   model.KindInvalid,
						Op:     "list changes since",
						Target: t.past.point.String(),
						Detail: fmt.Sprintf(
							"more than %d results changed; choose a later point, a single flag or a lower limit",
							maxChanges,
						),
					}
				}
			}
		}
		f.last, f.lastKnown, f.unknown = result, unknown == "", cmp.Or(f.unknown, unknown)
	}
	return nil
}

// causesOf returns the events of the current write that changed how a flag or one of its dependencies is evaluated. An edit of a
// description, for example, is not a cause.
func (t *tracker) causesOf(key string, before *evaluator.Snapshot, causes map[node][]*model.Audit) (out []model.Audit) {
	after := t.view.Snapshot
	either := func(n node) []node { return append(references(after, n), references(before, n)...) }
	for _, n := range reachable([]node{flagNode(key)}, either) {
		if len(causes[n]) == 0 || changedAt(before, n) == changedAt(after, n) {
			continue
		}
		for _, event := range causes[n] {
			if len(out) < maxCauses && !slices.ContainsFunc(out, func(a model.Audit) bool { return a.Seq == event.Seq }) {
				out = append(out, *event)
			}
		}
	}
	return out
}

// changedAt returns the revision at which an object last changed in a snapshot, or 0 if it is absent.
func changedAt(s *evaluator.Snapshot, n node) (revision uint64) {
	if n.kind == model.ObjectSegment {
		_, revision, _ = s.Segment(n.key)
	} else {
		_, revision, _ = s.Flag(n.key)
	}
	return revision
}
