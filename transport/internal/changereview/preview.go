// Package changereview computes what applying a change request or promotion would do, and what blocks it. It writes nothing.
package changereview

import (
	"fmt"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/explain/effect"
)

// Name names a change request or a promotion in a message.
func Name(c *fsm.Change) string {
	if c.Kind == fsm.ChangePromotion {
		return "promotion " + c.ID
	}
	return fmt.Sprintf("change request %s (%q)", c.ID, c.Title)
}

// MaxCommands is the size above which a request is not played ahead of its start time.
const MaxCommands = 1000

// PlannedStart is effect.AtStart for a change request. It skips the requests that are too large for a timeline.
func PlannedStart(state *fsm.State, env *fsm.Environment, c *fsm.Change) (before, after *fsm.Environment, ok bool) {
	if c.Kind != fsm.ChangeEdit || c.StartTime() == 0 || c.Footprint == nil || c.Oversized() || len(c.Commands()) > MaxCommands {
		return nil, nil, false
	}
	return effect.AtStart(state, env, c)
}

// IsPending reports whether a change request or promotion has content that can still be applied.
func IsPending(c *fsm.Change) bool { return c.Open() && c.Kind != fsm.ChangeReview }

// Preview is an environment with and without a change request. It is computed once for the effect and the warnings.
type Preview struct {
	State         *fsm.State
	Change        *fsm.Change
	Before, After *fsm.Environment // After is nil unless the request is pending and can be applied
}

// HasPreview reports whether the effect of a request lies ahead: it is pending, or is a promotion that awaits its rollback.
func HasPreview(c *fsm.Change) bool { return IsPending(c) || c.AwaitsRollback() }

// Of returns the preview of c, and computes it unless p is already that preview.
func (p *Preview) Of(state *fsm.State, env *fsm.Environment, c *fsm.Change) *Preview {
	if p.Change == c && p.Before == env {
		return p
	}
	*p = Preview{State: state, Change: c, Before: env}
	if HasPreview(c) && !c.Oversized() {
		p.After, _ = state.AfterChange(env, c.ID) // its blockers or findings report why it cannot be applied
	}
	return p
}

// CurrentTime returns this server's time, unless the leader's clock is ahead of it.
func CurrentTime(state *fsm.State) time.Time {
	return time.UnixMilli(max(time.Now().UnixMilli(), state.Now()))
}
