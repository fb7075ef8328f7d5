package chaos

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
)

// guardCheck verifies the guards of Guarded, entry by entry, from the replayed states. It keeps its own record of writes and measurements.
type guardCheck struct {
	failed          []*guardWatch // the guards that have failed and ended, in that order
	watched         map[string]*guardWatch
	checksDeadlines bool // check that guards end in time; a disk rollback makes the history's clock unsuitable for that
}

// guardWatch is the checker's state for one running guard.
type guardWatch struct {
	started         int64             // on the history's clock
	revision, ended uint64            // of the write, and of the guard's end
	before, written map[string][]byte // by flag that the write changed: its definitions, or nil
	killed          []string          // flags whose kill the write removed
	last            model.Verdict     // of the newest measurement in the log
	failed          bool
	undone          bool // a later write had undone it when its guard ended
}

// maxGuardDelay is how long faults may delay the end of a guard.
const maxGuardDelay = 2 * time.Minute

type reportFunc func(invariant int, format string, args ...any)

func newGuardCheck(timed bool) *guardCheck {
	return &guardCheck{watched: map[string]*guardWatch{}, checksDeadlines: timed}
}

// step compares the state before an entry with the one after it.
func (c *guardCheck) step(e Entry, before, now *fsm.State) (out []Violation) {
	bad := func(invariant int, format string, args ...any) {
		out = append(out, newViolation(invariant, e.Applied, "entry %d: %s", e.Index, fmt.Sprintf(format, args...)))
	}
	for id, w := range c.watched {
		if c.checksDeadlines && e.Applied-w.started > int64(guardLength+maxGuardDelay) {
			bad(OneRevert, "guard %s is still running %s after its end", id, maxGuardDelay)
			delete(c.watched, id)
		}
	}
	env, ok := now.Environment(fsm.DefaultTenant, Guarded)
	old, existed := before.Environment(fsm.DefaultTenant, Guarded)
	p, err := fsm.DecodeProposal(e.Data)
	if !ok || !existed || env == old || err != nil {
		return out
	}
	c.recordMeasurements(p, old, env)
	var reverted *guardWatch
	for _, g := range env.Guards() {
		switch was, known := old.Guard(g.ID); {
		case !known || was.Status == g.Status && was.EndRevision == g.EndRevision:
		case was.Status != model.GuardRunning:
			bad(OneRevert, "guard %s ended as %s, and again as %s", g.ID, was.Status, g.Status)
		case c.watched[g.ID] != nil:
			if c.checkEnd(g, old, env, bad); g.Status == model.GuardReverted || g.Status == model.GuardConflict {
				reverted = c.watched[g.ID]
			}
			delete(c.watched, g.ID)
		}
	}
	if p.Actor.Kind == model.ActorSystem {
		checkControllerEntry(reverted, old, env, bad)
	} else {
		c.recordWrite(e, p, old, env, bad)
	}
	return out
}

// recordWrite records a client's write, and verifies that it started its guard in the same entry.
func (c *guardCheck) recordWrite(e Entry, p *fsm.Proposal, old, env *fsm.Environment, bad reportFunc) {
	w := &guardWatch{started: e.Applied, revision: e.Index, before: map[string][]byte{}, written: map[string][]byte{}}
	for _, key := range guardedKeys {
		if !bytes.Equal(definitionOf(old, key), definitionOf(env, key)) {
			w.before[key], w.written[key] = definitionOf(old, key), definitionOf(env, key)
		}
		if isKilled(old, key) && !isKilled(env, key) {
			w.killed = append(w.killed, key)
		}
	}
	id := model.GuardID(e.Index)
	g, started := env.Guard(id)
	if expected := p.Guard != nil && len(w.before)+len(w.killed) > 0; started != expected {
		bad(OneRevert, "the write needs a guard: %t, but has one: %t", expected, started)
	}
	if started && g.Status == model.GuardRunning { // the guard of an edit of a killed flag ends at once
		c.watched[id] = w
	}
}

// recordMeasurements records the verdicts in the log that a guard has accepted.
func (c *guardCheck) recordMeasurements(p *fsm.Proposal, old, env *fsm.Environment) {
	command, _ := fsm.DecodeCommand(p.Command) // the entry changed the state, so it decodes
	measured, _ := command.(fsm.Measured)
	for _, x := range measured.Guards {
		was, _ := old.Guard(x.ID)
		is, _ := env.Guard(x.ID)
		if w := c.watched[x.ID]; w != nil && was != is {
			w.last = x.Metrics[len(x.Metrics)-1].Measurement.Verdict
			w.failed = w.failed || w.last == model.VerdictFailed
		}
	}
}

// checkEnd verifies that a guard's result follows from its measurements.
func (c *guardCheck) checkEnd(g *model.Guard, old, env *fsm.Environment, bad reportFunc) {
	w, reverts := c.watched[g.ID], g.Status == model.GuardReverted || g.Status == model.GuardConflict
	// A metric that was already failing has until the end of the guard to improve.
	m := &g.Metrics[0]
	mustFail := w.failed && (m.Excused == 0 || w.last == model.VerdictFailed && m.State.Newest().At >= g.Until)
	if mustFail && g.FailingAndLive() && hasImproved(m) {
		mustFail = false
	}
	switch {
	case g.Status == model.GuardCancelled && !g.Undone:
		return
	case g.Status == model.GuardPassed && w.last != model.VerdictSuccessful:
		bad(GuardNeedsData, "guard %s passed, but its last measurement is %q", g.ID, w.last)
	case reverts && !w.failed, mustFail && !reverts && !g.Undone:
		bad(OneRevert, "guard %s ended as %s; a measurement failed: %t", g.ID, g.Status, w.failed)
	case reverts || g.Undone:
		c.checkRevert(g, old, env, bad)
	}
	w.ended, w.undone = g.EndRevision, g.Undone
	if g.Failed > 0 {
		c.failed = append(c.failed, w)
	}
}

// hasImproved reports whether a nemesis had raised a metric before the write, and has ended since. GuardFailing fails at both values.
func hasImproved(m *model.GuardMetric) bool {
	return m.Before != nil && sentence.ParseResult(m.State.Newest().Value, &m.Spec) < sentence.ParseResult(m.Before.Value, &m.Spec)
}

// checkRevert verifies that a guard has restored each flag of its write that no later write has replaced, and no other.
func (c *guardCheck) checkRevert(g *model.Guard, old, env *fsm.Environment, bad reportFunc) {
	w := c.watched[g.ID]
	hasCause := len(w.killed) > 0
	for key := range w.before {
		present := definitionOf(old, key)
		isReplaced := !bytes.Equal(present, w.written[key]) && !bytes.Equal(present, w.before[key])
		want, hasFailed := c.expectedDefinition(w, key, present)
		hasCause = hasCause || isReplaced || hasFailed || isKilled(old, key) || c.followsUndoneFailure(w, key)
		switch got := definitionOf(env, key); {
		case bytes.Equal(got, want), bytes.Equal(got, present) && g.Status == model.GuardConflict:
		case isReplaced:
			bad(RevertKeepsLaterWrites, "guard %s overwrote a later write", g.ID)
		case hasFailed:
			bad(OneRevert, "guard %s restored a definition that failed its own guard in the meantime", g.ID)
		case !bytes.Equal(got, present) || !isKilled(old, key): // a revert deletes no killed flag
			bad(OneRevert, "guard %s did not restore flag %s", g.ID, key)
		}
	}
	if g.Status == model.GuardConflict && !hasCause {
		bad(OneRevert, "guard %s did not revert, although nothing changed since: %s", g.ID, g.Conflict)
	}
	if at := slices.IndexFunc(w.killed, func(key string) bool { return !isKilled(env, key) && definitionOf(env, key) != nil }); at >= 0 &&
		g.Status == model.GuardReverted {
		bad(RevertKeepsKills, "guard %s did not restore the kill of flag %s", g.ID, w.killed[at])
	}
}

// followsUndoneFailure reports whether the guard of an earlier write to a flag has failed and ended as undone while w was running. It
// retains no definitions, so the revert of w cannot separate that write from the ones in between, and may conflict.
func (c *guardCheck) followsUndoneFailure(w *guardWatch, key string) bool {
	return slices.ContainsFunc(c.failed, func(other *guardWatch) bool {
		_, wrote := other.written[key]
		return wrote && other.undone && other.revision < w.revision && other.ended > w.revision
	})
}

// expectedDefinition returns a flag's definition after the revert of a write. hasFailed is set if the definition from before that write
// has failed in the meantime, and is skipped.
func (c *guardCheck) expectedDefinition(w *guardWatch, key string, present []byte) (want []byte, hasFailed bool) {
	if bytes.Equal(present, w.before[key]) {
		return present, false
	}
	if want = present; bytes.Equal(present, w.written[key]) {
		want = w.before[key]
	}
	earlier := slices.DeleteFunc(slices.Clone(c.failed), func(other *guardWatch) bool {
		return other.revision >= w.revision || other.ended <= w.revision
	})
	slices.SortFunc(earlier, func(a, b *guardWatch) int { return cmp.Compare(b.revision, a.revision) })
	for _, other := range earlier {
		if written, ok := other.written[key]; ok && bytes.Equal(want, written) {
			want, hasFailed = other.before[key], true
		}
	}
	return want, hasFailed
}

// checkControllerEntry verifies that the controller lifted no kill, and changed only the flags of the write that it reverted, if any.
func checkControllerEntry(reverted *guardWatch, old, env *fsm.Environment, bad reportFunc) {
	for _, key := range guardedKeys {
		if isKilled(old, key) && !isKilled(env, key) {
			bad(RevertKeepsKills, "the controller lifted the kill of flag %s", key)
		}
		own := false
		if reverted != nil {
			_, own = reverted.before[key]
		}
		if !own && !bytes.Equal(definitionOf(old, key), definitionOf(env, key)) {
			bad(OneRevert, "the controller changed flag %s without a guard of it ending as reverted", key)
		}
	}
}

func definitionOf(env *fsm.Environment, key string) []byte {
	if f, ok := env.Flag(key); ok {
		return f.Record
	}
	return nil
}

func isKilled(env *fsm.Environment, key string) bool { return model.Killed(env.Overrides(key)) }
