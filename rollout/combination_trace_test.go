package rollout_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file records what the users of the combination test are served after each log entry, and computes what they would be served with
// other definitions or overrides.

var (
	flagKeys    = [...]string{"payments", "checkout", "search", "banner", "theme"}
	segmentKeys = [...]string{"beta", "payers"}
	userKeys    = [...]string{"user-0", "user-1", "user-2", "user-3", "user-4", "user-5"}
)

// servedVariants holds the variant of each flag for each user. It is empty for a flag that is not found.
type servedVariants [len(flagKeys)][len(userKeys)]string

func servedBy(snapshot *evaluator.Snapshot) (out servedVariants) {
	for u, key := range userKeys {
		user := &evaluator.Context{TargetingKey: key}
		for f, flag := range flagKeys {
			out[f][u] = snapshot.Evaluate(flag, user).Variant
		}
	}
	return out
}

// isOn reports whether a served variant turns the feature on.
func isOn(variant string) bool { return variant != "" && variant != "off" }

// changesTo describes the first difference of each flag, such as "checkout: off -> blue for user-0".
func (s servedVariants) changesTo(next servedVariants) string {
	var out []string
	for f, flag := range flagKeys {
		for u, user := range userKeys {
			if s[f][u] != next[f][u] {
				out = append(out,
					fmt.Sprintf("%s: %s -> %s for %s", flag, cmp.Or(s[f][u], "not found"), cmp.Or(next[f][u], "not found"), user))
				break
			}
		}
	}
	return strings.Join(out, ", ")
}

// configuration is everything that decides what users are served. Its methods return modified copies.
type configuration struct {
	definitions map[string]string           // canonical JSON by object, such as flag/checkout
	overrides   map[string][]model.Override // by flag key
}

func configurationOf(env *fsm.Environment) configuration {
	c := configuration{map[string]string{}, map[string][]model.Override{}}
	for _, f := range env.Flags() {
		c.definitions["flag/"+f.Key] = string(f.Record)
		if list := env.Overrides(f.Key); len(list) > 0 {
			c.overrides[f.Key] = list
		}
	}
	for _, s := range env.Segments() {
		c.definitions["segment/"+s.Key] = string(s.Record)
	}
	return c
}

// withDefinitions returns the configuration with the definitions that some objects have in another one.
func (c configuration) withDefinitions(from configuration, objects ...string) configuration {
	c.definitions = maps.Clone(c.definitions)
	for _, object := range objects {
		if c.definitions[object] = from.definitions[object]; c.definitions[object] == "" {
			delete(c.definitions, object)
		}
	}
	return c
}

// sameDefinitions reports whether the objects have equal definitions in both configurations.
func (c configuration) sameDefinitions(other configuration, objects ...string) bool {
	return !slices.ContainsFunc(objects, func(object string) bool { return c.definitions[object] != other.definitions[object] })
}

// withoutOverrides returns the configuration without the overrides that match.
func (c configuration) withoutOverrides(match func(model.Override) bool) configuration {
	c.overrides = maps.Clone(c.overrides)
	for flag, list := range c.overrides {
		c.overrides[flag] = slices.DeleteFunc(slices.Clone(list), match)
	}
	return c
}

// allocations returns the configuration, and copies in which the split of an override gives all users one of its variants. With six users,
// a split can hide a difference by chance.
func (c configuration) allocations() []configuration {
	all := []configuration{c}
	for flag, list := range c.overrides {
		for i, x := range list {
			if x.Effect == nil || x.Effect.Serve.Split == nil {
				continue
			}
			for _, w := range x.Effect.Serve.Split.Weights {
				if w.Weight == 0 {
					continue
				}
				effect, fixed := *x.Effect, configuration{c.definitions, maps.Clone(c.overrides)}
				effect.Serve, fixed.overrides[flag] = evaluator.Serve{Variant: w.Variant}, slices.Clone(list)
				fixed.overrides[flag][i].Effect = &effect
				all = append(all, fixed)
			}
		}
	}
	return all
}

func isKill(x model.Override) bool { return x.Owner == model.OwnerKill }

// content decodes the definitions, and adds the schedules that come from flag files.
func (c configuration) content() fsm.Content {
	out := fsm.Content{StatesSchedules: true}
	for _, object := range slices.Sorted(maps.Keys(c.definitions)) {
		record := []byte(c.definitions[object])
		key, isFlag := strings.CutPrefix(object, "flag/")
		if !isFlag {
			out.Segments = append(out.Segments, must(evaluator.SegmentOf(record)))
			continue
		}
		out.Flags = append(out.Flags, must(evaluator.FlagOf(record)))
		for _, x := range c.overrides[key] {
			if x.Schedule != nil && x.Schedule.Declared() {
				out.Schedules = append(out.Schedules, x.Schedule)
			}
		}
	}
	return out
}

// evaluateAll evaluates the configuration without the state machine.
func (c configuration) evaluateAll() servedVariants {
	changes, content := evaluator.Changes{Revision: 1}, c.content()
	for _, f := range content.Flags {
		if served := model.Effective(f, c.overrides[f.Key]); !served.Archived {
			changes.Flags = append(changes.Flags, must(evaluator.Compile(served)))
		}
	}
	for _, s := range content.Segments {
		changes.Segments = append(changes.Segments, must(evaluator.CompileSegment(s)))
	}
	return servedBy(evaluator.EmptySnapshot("e").With(changes))
}

// must is for decoding and compiling definitions that the state machine has accepted.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// frame is the environment after one log entry.
type frame struct {
	configuration
	revision  uint64
	at        time.Time
	state     *fsm.State
	env       *fsm.Environment
	served    servedVariants
	command   fsm.Command
	automatic bool        // the controller proposed the entry
	deposed   bool        // the controller had lost its term, and had not noticed yet
	files     fsm.Content // the flag files at that time
	text      string      // the operator's command line
	rejected  bool
	undoesTo  uint64 // for a manual undo, the revision whose definitions it restores
}

// health is the state of a metric.
type health string

const (
	healthy     health = "healthy"
	failing     health = "failing"
	silent      health = "silent"
	unreachable health = "unreachable"
)

// healthChange is the start of a period in which a metric has one state.
type healthChange struct {
	metric string
	at     time.Time
	health health
}

// outage is a period in which the clients receive no updates.
type outage struct {
	revision uint64 // the last one that they have
	end      time.Time
}

// trace is the record of a sequence, from which the invariants are checked.
type trace struct {
	frames   []*frame // by revision; nil before the world was set up
	first    uint64   // revision of the first frame
	metrics  []healthChange
	outages  []outage
	pager    *subscriber // receives the critical notifications
	notes    []transcriptNote
	restarts []time.Time
}

// transcriptNote is a line of the transcript. It follows the entry with that revision.
type transcriptNote struct {
	revision uint64
	at       time.Time
	text     string
}

// recordFrames appends a frame for each log entry since the last call. The controller must be idle.
func (o *operator) recordFrames() {
	for state, ok := o.trail.Advance(); ok; state, ok = o.trail.Advance() {
		last := o.frames[len(o.frames)-1]
		if state.Index() == last.revision { // a snapshot was loaded
			continue
		}
		o.mu.Lock()
		entry := o.log[state.Index()-1]
		o.mu.Unlock()
		p, err := fsm.DecodeProposal(entry.Data)
		require.NoError(o.t, err)
		f := &frame{
			revision: state.Index(), at: time.UnixMilli(p.At), state: state, automatic: p.Actor.Kind == model.ActorSystem, files: o.files,
			configuration: last.configuration, served: last.served, deposed: p.ControllerTerm != 0 && p.ControllerTerm != entry.Term,
		}
		f.command, err = fsm.DecodeCommand(p.Command)
		require.NoError(o.t, err)
		f.env, _ = state.Environment(dev.Tenant, dev.Environment)
		if f.env != last.env {
			f.configuration, f.served = configurationOf(f.env), servedBy(f.env.Snapshot())
		}
		o.frames = append(o.frames, f)
	}
}

func (tr *trace) lastFrame() *frame { return tr.frames[len(tr.frames)-1] }

// entries yields the frames before and after each log entry of the sequence.
func (tr *trace) entries(yield func(before, after *frame) bool) {
	for _, f := range tr.frames[tr.first+1:] {
		if !yield(tr.frames[f.revision-1], f) {
			return
		}
	}
}

// healthAt returns the state of a metric at a time.
func (tr *trace) healthAt(metric string, at time.Time) health {
	for _, c := range slices.Backward(tr.metrics) {
		if c.metric == metric && !c.at.After(at) {
			return c.health
		}
	}
	return healthy
}

// timeWithHealth returns for how long a metric had a state between two times.
func (tr *trace) timeWithHealth(metric string, h health, from, to time.Time) (total time.Duration) {
	for _, c := range append(slices.Clip(tr.metrics), healthChange{at: to}) {
		if c.at.After(from) && !c.at.After(to) {
			if tr.healthAt(metric, from) == h {
				total += c.at.Sub(from)
			}
			from = c.at
		}
	}
	return total
}

// hasHealthThroughout reports whether a metric had one state for all the time between two times.
func (tr *trace) hasHealthThroughout(metric string, h health, from, to time.Time) bool {
	return tr.timeWithHealth(metric, h, from, to) == to.Sub(from)
}

// deliveryTime returns when the clients apply a revision.
func (tr *trace) deliveryTime(revision uint64) (at time.Time) {
	for _, o := range tr.outages {
		if o.revision < revision && o.end.After(at) {
			at = o.end
		}
	}
	return at
}

// transcript returns the operator's commands, and as comments their effects and those of the controller.
func (tr *trace) transcript() (lines []string) {
	notes := tr.notes
	add := func(at time.Time, text string) {
		lines = append(lines, fmt.Sprintf("%7s  %s", at.Sub(tr.frames[tr.first].at).Truncate(time.Second), text))
	}
	addNotes := func(before uint64) {
		for ; len(notes) > 0 && notes[0].revision < before; notes = notes[1:] {
			add(notes[0].at, notes[0].text)
		}
	}
	for before, f := range tr.entries {
		addNotes(f.revision)
		var effects []string
		seq, _ := before.state.AuditHead()
		for _, event := range f.state.Audit(seq, 100) {
			if f.automatic || strings.HasPrefix(event.Verb, "guard.") {
				effects = append(effects, event.Verb+" "+event.Target)
			}
		}
		if f.served != before.served {
			effects = append(effects, before.served.changesTo(f.served))
		}
		if f.text != "" || len(effects) > 0 {
			add(f.at, strings.TrimSpace(fmt.Sprintf("%s  # revision %s", f.text,
				strings.Join(append([]string{fmt.Sprint(f.revision)}, effects...), "; "))))
		}
	}
	addNotes(tr.lastFrame().revision + 1)
	return lines
}
