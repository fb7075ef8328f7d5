package rollout

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// overdueRetryDelay is long, because the leader simulates each attempt, and only an operator can remove the cause.
const overdueRetryDelay = 10 * time.Second

// StartChecker knows which addresses the server may query.
type StartChecker interface {
	// CheckStart returns a *model.Error if a proposal would start a guard or a rollout that may not query its metrics.
	CheckStart(ctx context.Context, state *fsm.State, p fsm.Proposal, cmd fsm.Command) error
}

// checkStart applies the controller's StartChecker to a due change request.
func (s *session) checkStart(now time.Time, due fsm.TransitionChange) error {
	if s.controller.Starts == nil {
		return nil
	}
	return s.controller.Starts.CheckStart(s.ctx, s.controller.Store.State(), fsm.Proposal{Actor: systemActor(), At: now.UnixMilli()}, due)
}

// announceWait adds one comment to a due request that cannot run until a condition holds. Comments are notified, so the delay is never
// silent.
func (s *session) announceWait(env *fsm.Environment, c *fsm.Change, condition string, rejection error) error {
	isAnnouncement := func(e fsm.ChangeEvent) bool {
		return e.Action == fsm.ChangeActionComment && e.Actor.Kind == model.ActorSystem && e.At >= c.NotBefore
	}
	cause, ok := errors.AsType[*model.Error](rejection)
	if !ok || slices.ContainsFunc(c.Events, isAnnouncement) {
		return nil
	}
	s.controller.Logger.Warn("a scheduled change waits until "+condition, slog.String("change", c.ID),
		slog.String("environment", env.Key()), slog.String("cause", cause.Detail))
	comment := dueChangeCommand(env, c)
	comment.Action, comment.Comment = fsm.ChangeActionComment, "This is overdue, and runs as soon as "+condition+": "+cause.Detail+"."
	_, err := s.controller.proposeWithID(s.ctx, "", s.term, nil, comment)
	return err
}
