package chaos

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// guardCheck verifies the guards of Guarded, entry by entry, from the replayed states. It keeps its own record of writes and measurements.
type guardCheck struct {
	writes          map[string][]uint64 // by flag: the revisions of the definition changes that were not reverted
	unreverted      map[uint64]uint64   // by revision of a write that failed its guard and stayed: the revision at which that guard ended
	watched         map[string]*guardWatch
	checksDeadlines bool // check that guards end in time; a disk rollback makes the history's clock unsuitable for that
}

// guardWatch is the checker's state for one running guard.
type guardWatch struct {
	started int64             // on the history's clock
	before  map[string][]byte // by flag that the write changed: its earlier definition, or nil
	killed  []string          // flags whose kill the write removed
	last    model.Verdict     // of the newest measurement in the log
	failed  bool
}

// maxGuardDelay is how long faults may delay the end of a guard.
const maxGuardDelay = 2 * time.Minute

type reportFunc func(invariant int, format string, args ...any)

func newGuardCheck(timed bool) *guardCheck {
	return &guardCheck{
		writes:          map[string][]uint64{},
		unreverted:      map[uint64]uint64{},
		watched:         map[string]*guardWatch{},
		checksDeadlines: timed,
	}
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
			if c.checkEnd(g, old, env, bad); g.Status == model.GuardReverted {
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
	w := &guardWatch{started: e.Applied, before: map[string][]byte{}}
	for _, key := range guardedKeys {
		if !bytes.Equal(definitionOf(old, key), definitionOf(env, key)) {
			w.before[key], c.writes[key] = definitionOf(old, key), append(c.writes[key], e.Index)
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

// checkEnd verifies that a guard's result follows from its measurements and from the writes since.
func (c *guardCheck) checkEnd(g *model.Guard, old, env *fsm.Environment, bad reportFunc) {
	w, changedSince, kills, earlierFailed := c.watched[g.ID], false, false, false
	pending := maps.Clone(w.before) // without the flags that a client has restored, by deleting one that the write created
	maps.DeleteFunc(pending, func(key string, before []byte) bool { return bytes.Equal(definitionOf(old, key), before) })
	for key := range pending {
		writes := c.writes[key]
		changedSince = changedSince || len(writes) == 0 || writes[len(writes)-1] != g.Revision
		earlierFailed = earlierFailed || len(writes) > 1 && c.unreverted[writes[len(writes)-2]] > g.Revision
		kills = kills || isKilled(old, key)
	}
	if w.failed && g.Status != model.GuardReverted {
		c.unreverted[g.Revision] = g.EndRevision
	}
	switch {
	case g.Status == model.GuardCancelled:
	case g.Status == model.GuardPassed && w.last != model.VerdictSuccessful:
		bad(GuardNeedsData, "guard %s passed, but its last measurement is %q", g.ID, w.last)
	case w.failed != (g.Status == model.GuardReverted || g.Status == model.GuardConflict):
		bad(OneRevert, "guard %s ended as %s; a measurement failed: %t", g.ID, g.Status, w.failed)
	case g.Status == model.GuardConflict && !changedSince && !earlierFailed && !kills && len(w.killed) == 0:
		bad(OneRevert, "guard %s did not revert, although nothing changed since: %s", g.ID, g.Conflict)
	case g.Status == model.GuardReverted && changedSince:
		bad(RevertKeepsLaterWrites, "guard %s overwrote a later write", g.ID)
	case g.Status == model.GuardReverted && earlierFailed:
		bad(OneRevert, "guard %s restored a definition that failed its own guard in the meantime", g.ID)
	case g.Status == model.GuardReverted:
		for key, want := range w.before {
			if _, ok := pending[key]; ok {
				c.writes[key] = c.writes[key][:len(c.writes[key])-1]
			}
			if !bytes.Equal(definitionOf(env, key), want) {
				bad(OneRevert, "guard %s did not restore flag %s", g.ID, key)
			}
		}
		if at := slices.IndexFunc(w.killed, func(key string) bool { return !isKilled(env, key) }); at >= 0 {
			bad(RevertKeepsKills, "guard %s did not restore the kill of flag %s", g.ID, w.killed[at])
		}
	}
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
