package chaos

import (
	"fmt"
	"path"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// promotionCheck verifies promotions into Production, entry by entry, from the replayed states. Only promotions write to that environment,
// so its definitions show whether a promotion was atomic.
type promotionCheck struct {
	executions map[string]*executedPromotion // by promotion ID
}

// executedPromotion records the effect of a promotion.
type executedPromotion struct {
	before, after string // declared hashes of Production
	rolledBack    bool
}

func newPromotionCheck() *promotionCheck {
	return &promotionCheck{executions: map[string]*executedPromotion{}}
}

// step compares the state before an entry with the one after it.
func (c *promotionCheck) step(e Entry, before, now *fsm.State) (out []Violation) {
	env, ok := now.Environment(fsm.DefaultTenant, Production)
	old, existed := before.Environment(fsm.DefaultTenant, Production)
	if !ok || !existed || env == old {
		return nil
	}
	bad := func(format string, args ...any) {
		out = append(out, newViolation(AtomicPromotions, e.Applied, "entry %d: %s", e.Index, fmt.Sprintf(format, args...)))
	}
	moved := "" // the promotion that this entry completes or rolls back
	for _, change := range env.Changes() {
		was, ok := old.Change(change.ID)
		if change.Kind != fsm.ChangePromotion || ok && was.Status == change.Status {
			continue
		}
		switch change.Status {
		case fsm.ChangeCompleted:
			c.checkExecution(now, old, env, change, bad)
		case fsm.ChangeRolledBack:
			c.checkRollback(old, env, change, bad)
		default:
			continue
		}
		if moved != "" {
			bad("promotions %s and %s take effect in one entry", moved, change.ID)
		}
		moved = change.ID
	}
	if moved == "" && old.DeclaredHash() != env.DeclaredHash() {
		bad("the definitions of %s changed without a promotion", Production)
	}
	return out
}

// checkExecution verifies that Production now equals the source, that a second person approved, and that this is the first execution.
func (c *promotionCheck) checkExecution(now *fsm.State, old, env *fsm.Environment, change *fsm.Change, bad func(string, ...any)) {
	if c.executions[change.ID] != nil {
		bad("promotion %s was executed twice", change.ID)
	}
	c.executions[change.ID] = &executedPromotion{before: old.DeclaredHash(), after: env.DeclaredHash()}
	source, ok := now.Environment(fsm.DefaultTenant, change.Promotion.Source)
	if !ok || !equalsApartFromMerge(source, env, change) {
		bad("promotion %s was executed, but %s differs from %s", change.ID, Production, change.Promotion.Source)
	}
	if change.Executed != env.Revision() && old.DeclaredHash() != env.DeclaredHash() {
		bad("promotion %s records revision %d, but %s changed at %d", change.ID, change.Executed, Production, env.Revision())
	}
	another := func(a fsm.ChangeApproval) bool {
		return a.Hash == change.Hash && !model.SameApprover(a.By, change.Author)
	}
	if !slices.ContainsFunc(change.Approvals, another) {
		bad("promotion %s was executed without a second person's approval", change.ID)
	}
}

// equalsApartFromMerge reports whether a promotion has left only those differences that its validation has listed, as after a rollback.
func equalsApartFromMerge(source, env *fsm.Environment, change *fsm.Change) bool {
	merge := change.Promotion.Validation.Merge
	if merge == nil || len(merge.Items) == 0 {
		return source.DeclaredHash() == env.DeclaredHash()
	}
	return !slices.ContainsFunc(fsm.Compare(source, env).Entries, func(e fsm.ItemDiff) bool {
		return !slices.ContainsFunc(merge.Items, func(it verdict.Item) bool { return path.Base(it.Node) == e.Key })
	})
}

// checkRollback verifies that a rollback restores the earlier definitions, unless another promotion was executed in between.
func (c *promotionCheck) checkRollback(old, env *fsm.Environment, change *fsm.Change, bad func(string, ...any)) {
	p := c.executions[change.ID]
	switch {
	case p == nil:
		bad("promotion %s was rolled back but never executed", change.ID)
	case p.rolledBack:
		bad("promotion %s was rolled back twice", change.ID)
	case old.DeclaredHash() == p.after && env.DeclaredHash() != p.before:
		bad("promotion %s was rolled back, but %s does not have its earlier definitions", change.ID, Production)
	}
	if p != nil {
		p.rolledBack = true
	}
}
