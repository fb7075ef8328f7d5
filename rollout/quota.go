package rollout

import (
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// quotaRetryDelay is long, because the leader simulates each attempt, and only an operator can end the shortage.
const quotaRetryDelay = 10 * time.Second

// announceQuotaWait adds one comment to a due request that exceeds the quota. Comments are notified, so the delay is never silent.
func (s *session) announceQuotaWait(env *fsm.Environment, c *fsm.Change, rejection error) error {
	isAnnouncement := func(e fsm.ChangeEvent) bool {
		return e.Action == fsm.ChangeActionComment && e.Actor.Kind == model.ActorSystem && e.At >= c.NotBefore
	}
	cause, ok := errors.AsType[*model.Error](rejection)
	if !ok || slices.ContainsFunc(c.Events, isAnnouncement) {
		return nil
	}
	s.controller.Logger.Warn("a scheduled change waits, because it would exceed the state quota", slog.String("change", c.ID),
		slog.String("environment", env.Key()), slog.String("cause", cause.Detail))
	comment := dueChangeCommand(env, c)
	comment.Action, comment.Comment = fsm.ChangeActionComment, "This is overdue, and runs as soon as it fits: "+cause.Detail+"."
	_, err := s.controller.proposeWithID(s.ctx, "", s.term, nil, comment)
	return err
}
