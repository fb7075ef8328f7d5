package fsm

import (
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// Running the commands of a large apply takes almost half of the time of its commit. For commands that only store definitions, the resulting
// touches depend on nothing but the existing definitions, so Precompute can build them while kills continue.

// commitTouches holds the touches of a staged write for the definitions that it was built from. It ignores overrides. The recorder
// modifies touches, so only one draft may use them.
type commitTouches struct {
	change          *stagedChange
	flags, segments *evaluator.Index[*item]
	draft           *draft
}

// precomputeTouches returns the touches of a commit. It returns nil if a command could read anything but definitions, or fails.
func (s *State) precomputeTouches(p *Proposal, c Commit) *commitTouches {
	i := s.staged.index(c.Scope, c.Change)
	env, ok := s.Environment(c.Tenant, c.Environment)
	if i < 0 || !ok {
		return nil
	}
	env = env.clone()
	env.overrides = &evaluator.Index[[]model.Override]{}
	d := &draft{state: s, proposal: p, before: env, env: env, byNode: map[string]*touch{}, files: c.Files}
	d.reserveTouches(s.staged[i].commandCount())
	for _, command := range s.staged[i].commands() {
		switch command := command.(type) {
		case preparedPut:
			ok = d.applyPrepared(command)
		case PutSegment:
			ok = command.apply(d) == nil
		default:
			ok = false
		}
		if !ok {
			return nil
		}
	}
	return &commitTouches{change: s.staged[i], flags: env.flags, segments: env.segments, draft: d}
}

// adoptTouches takes over the precomputed touches of a staged write, and adds the current overrides to them. It returns false if there are
// none, or if a definition has changed since.
func (d *draft) adoptTouches(change *stagedChange) bool {
	if d.state.memo == nil || len(d.touches) > 0 {
		return false
	}
	known := d.state.memo.touches.Swap(nil)
	if known == nil || known.change != change || known.flags != d.before.flags || known.segments != d.before.segments {
		return false
	}
	d.touches, d.byNode, d.folded, d.fileFlags = known.draft.touches, known.draft.byNode, known.draft.folded, known.draft.fileFlags
	d.before.overrides.All(func(key string, overrides []model.Override, _ uint64) bool {
		if t, ok := d.byNode[nodeName(model.ObjectFlag, key)]; ok {
			t.oldOverrides, t.overrides = overrides, overrides
		}
		return true
	})
	return true
}
