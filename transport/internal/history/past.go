package history

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// node identifies a flag or a segment.
type node struct {
	kind model.ObjectKind
	key  string
}

func flagNode(key string) node    { return node{model.ObjectFlag, key} }
func segmentNode(key string) node { return node{model.ObjectSegment, key} }

// String returns the node as the target of an audit event.
func (n node) String() string { return string(n.kind) + "/" + n.key }

func targetOf(w *model.Written) node {
	kind, key, _ := strings.Cut(w.Target, "/")
	return node{model.ObjectKind(kind), key}
}

// changesDefinition reports whether an event created, changed or deleted a flag or segment.
func changesDefinition(w *model.Written) bool {
	kind := targetOf(w).kind
	return w.Before != w.After && (kind == model.ObjectFlag || kind == model.ObjectSegment)
}

// object is a flag or segment at one revision.
type object struct {
	record        []byte // canonical JSON; nil if the object does not exist, or if recordLost is set
	overrides     []model.Override
	recordLost    bool // the object exists, but its definition is not retained
	overridesLost bool // the flag exists, but its overrides were not recorded
}

func (o object) exists() bool { return o.record != nil || o.recordLost }

// Past is an environment at an earlier point. It is not safe for concurrent use.
type Past struct {
	Revision uint64   // revision of the newest audit event at or before the point
	Notes    []string // parts of the period since the point that the history does not cover

	log     *Log
	env     *fsm.Environment
	point   Point
	seq     uint64                // the newest audit event at or before the point
	needed  map[node]bool         // the objects to reconstruct; nil: all
	objects map[node]object       // the flags and segments that changed since; the others are as in env
	changes map[node]*laterEvents // summary of the later events of each of those objects
}

// laterEvents summarizes the events of one object after the point.
type laterEvents struct {
	defined      bool             // its definition changed
	digest       string           // of the definition before the first change; empty if the object did not exist
	overridden   bool             // a recorded event changed its overrides
	overrides    []model.Override // before the first such event
	unrecorded   bool             // before that event, an event without recorded overrides may have changed them
	killedAtEnd  bool             // it was killed when it was last deleted
	unknownAtEnd bool             // its last deletion has no recorded overrides
}

// Load reconstructs an environment of the state at a point. archive may be nil. Unless flag is empty, the result has only that flag and
// what it has depended on since the point.
func Load(ctx context.Context, state *fsm.State, env *fsm.Environment, archive Archive, at Point, flag string) (*Past, error) {
	return load(ctx, state, env, archive, at, flag, false)
}

// LoadSince is like Load, but accepts a point before the environment's first write if nothing has expired. It then starts at that write.
func LoadSince(ctx context.Context, state *fsm.State, env *fsm.Environment, archive Archive, since Point, flag string) (*Past, error) {
	return load(ctx, state, env, archive, since, flag, true)
}

func load(
	ctx context.Context, state *fsm.State, env *fsm.Environment, archive Archive, at Point, flag string, allowEarlier bool,
) (*Past, error) {
	if at.Revision > state.Index() {
		return nil, unavailable(at, "it does not exist yet; the newest revision on this server is %d", state.Index())
	}
	if err := CheckNotDiscarded(state, at); err != nil {
		return nil, err
	}
	log, err := OpenLog(state, archive)
	if err != nil {
		return nil, err
	}
	p := &Past{log: log, env: env, point: at}
	if err := p.locate(allowEarlier); err != nil {
		return nil, err
	}
	for _, x := range state.Discarded() {
		if x.AfterRevision >= p.Revision && at.compare(x.AfterRevision, x.After) <= 0 {
			p.Notes = append(p.Notes, describeDiscardedPeriod(x))
		}
	}
	if flag != "" {
		return p, p.rewindFlag(ctx, flag)
	}
	return p, p.rewind(ctx)
}

// locate sets Revision and seq.
func (p *Past) locate(allowEarlier bool) error {
	last, err := p.log.Locate(p.point)
	if err != nil {
		return err
	}
	if last.Seq > 0 && last.Index >= p.env.Created() {
		p.Revision, p.seq = last.Index, last.Seq
		return nil
	}
	creation, err := p.log.Locate(Point{Revision: max(p.env.Created(), 1)})
	if err != nil {
		return err
	}
	if p.env.Created() > 0 && creation.Index == p.env.Created() {
		begins := fmt.Sprintf("environment %s was created at %s (revision %d)", p.env.Key(), formatTime(creation.At), creation.Index)
		if !allowEarlier {
			return tooEarly(p.point, problem.New(problem.BeforeCreation, "%s", begins).WithTime(creation.At))
		}
		p.Revision, p.seq, p.Notes = creation.Index, creation.Seq, []string{begins}
		return nil
	}
	oldest, err := p.log.Read(0, 1)
	switch {
	case err != nil:
		return err
	case len(oldest) == 0 && allowEarlier:
		return nil
	case len(oldest) == 0:
		return unavailable(p.point, "the audit log is empty")
	}
	begins := fmt.Sprintf("the retained history begins at %s (revision %d)", formatTime(oldest[0].At), oldest[0].Index)
	if !allowEarlier || oldest[0].Seq > 1 {
		return tooEarly(p.point, problem.New(problem.BeforeHistory, "%s", begins).WithTime(oldest[0].At))
	}
	p.Notes = []string{begins}
	return nil
}

// rewind finds the objects that changed after the point, and determines their definitions and overrides at the point.
func (p *Past) rewind(ctx context.Context) error {
	p.objects, p.changes = map[node]object{}, map[node]*laterEvents{}
	anyUnrecorded := false // an event without recorded overrides may have changed those of any flag
	later := func(n node) *laterEvents {
		if p.changes[n] == nil {
			p.changes[n] = &laterEvents{}
		}
		return p.changes[n]
	}
	err := p.scan(ctx, func(write []model.Written) error {
		for i := range write {
			w := &write[i]
			change, recorded, err := p.overrideChange(w)
			switch {
			case err != nil:
				return err
			case !recorded && change.Flag == "":
				anyUnrecorded = true
			case change.Flag == "":
			case later(flagNode(change.Flag)).overridden:
			case recorded:
				u := later(flagNode(change.Flag))
				u.overridden, u.overrides, u.unrecorded = true, change.Before, u.unrecorded || anyUnrecorded
			default:
				later(flagNode(change.Flag)).unrecorded = true
			}
			if !changesDefinition(w) {
				continue
			}
			u := later(targetOf(w))
			if !u.defined {
				u.defined, u.digest = true, w.Before
			}
			if w.After == "" {
				u.killedAtEnd, u.unknownAtEnd = model.Killed(change.Before), !recorded
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	// An unrecorded event does not always name its flag, but the snapshot knows which flags were served differently.
	served := p.env.Snapshot()
	flags, _ := p.currentObjects()
	for _, f := range flags {
		if _, revision, _ := served.Flag(f.Key()); revision > p.Revision {
			later(flagNode(f.Key()))
		}
	}
	for n, u := range p.changes {
		u.unrecorded = u.unrecorded || anyUnrecorded && !u.overridden
		p.objects[n], err = p.rewindObject(n, u)
		if cmp.Or(err, ctx.Err()) != nil {
			return cmp.Or(err, ctx.Err())
		}
	}
	return nil
}

// overrideChange returns how an event changed a flag's overrides. If that was not recorded, only Flag is set, or nothing if the event may
// concern any flag.
func (p *Past) overrideChange(w *model.Written) (change model.OverrideChange, recorded bool, err error) {
	if !w.MayChangeOverrides() {
		return change, true, nil
	}
	if w.Overrides != nil {
		if err := json.Unmarshal(w.Overrides, &change, json.RejectUnknownMembers(true)); err != nil {
			return change, false, fmt.Errorf("audit event %d: invalid overrides: %w", w.Seq, err)
		}
		return change, true, nil
	}
	switch target := targetOf(w); target.kind {
	case model.ObjectFlag:
		change.Flag = target.key
	case model.ObjectRollout: // unlike the key of an experiment, the ID of a rollout is never reused
		if r, ok := p.env.Rollout(target.key); ok {
			change.Flag = r.Flag
		}
	}
	return change, false, nil
}

func (p *Past) rewindObject(n node, u *laterEvents) (o object, err error) {
	switch {
	case !u.defined:
		o.record = p.currentRecord(n)
	case u.digest != "":
		o.record, err = p.findRecord(n, u.digest)
		o.recordLost = o.record == nil
	}
	if n.kind != model.ObjectFlag || !o.exists() {
		return o, err
	}
	overrides, known := p.env.OverridesAt(n.key, p.Revision)
	switch {
	case known:
		o.overrides = overrides
	case u.unrecorded:
		o.overridesLost = true
	case u.overridden:
		o.overrides = u.overrides
	default:
		o.overrides = p.env.Overrides(n.key)
	}
	return o, err
}

// currentRecord returns the current definition of an object, or nil if it does not exist.
func (p *Past) currentRecord(n node) []byte {
	if n.kind == model.ObjectSegment {
		if s, ok := p.env.Segment(n.key); ok {
			return s.Record
		}
	} else if f, ok := p.env.Flag(n.key); ok {
		return f.Record
	}
	return nil
}

// findRecord returns the definition that an object had at the point, or nil if it is not retained. digest identifies that definition, so
// an older one cannot be mistaken for it if events are missing.
func (p *Past) findRecord(n node, digest string) ([]byte, error) {
	if kept, _, _ := p.env.At(n.kind, n.key, p.Revision); kept != nil {
		return kept.Record, nil
	}
	if record := p.log.recentRecord(digest); record != nil || p.log.archived == 0 {
		return record, nil
	}
	want := model.AuditFilter{Tenant: p.env.Tenant(), Environment: p.env.Key(), Target: n.String()}
	// The newest event usually has the definition, which can be large, so the first page has only that event. An event such as a kill
	// leaves the definition unchanged, and the search then continues with larger pages.
	for before, limit := p.seq+1, 1; ; limit = 64 {
		events, err := p.log.archive.Find(want, before, limit)
		if err != nil || len(events) == 0 {
			return nil, err
		}
		for _, w := range events {
			if before = w.Seq; w.Before == w.After {
				continue
			}
			if w.After != digest || model.RecordHash(w.Record) != digest {
				return nil, nil
			}
			return fsm.WholeRecord(w, func(count int) ([]model.Written, error) { return p.log.archive.Find(want, w.Seq, count) })
		}
	}
}
