package rollout

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/quota"
	"github.com/hoistflags/hoist/internal/leader/proposal"
	"github.com/hoistflags/hoist/internal/schedules/calendar"
	"github.com/hoistflags/hoist/internal/schedules/due"
)

// dueScheduleOf returns the next run of a running schedule.
func dueScheduleOf(x *model.Override) fsm.DueSchedule {
	at, _ := time.Parse(model.InstantLayout, x.Next()) // zero before the first time of a recurring schedule is computed
	return fsm.DueSchedule{Flag: x.Flag, At: at, Schedule: x.Schedule, Progress: x.Progress}
}

// advanceCommand returns the command that advances a due schedule to the time now.
func advanceCommand(now time.Time, env *fsm.Environment, run fsm.DueSchedule) fsm.AdvanceSchedule {
	c := run.Command(model.Scope{Tenant: env.Tenant(), Environment: env.Key()})
	c.PassesFreeze = env.PassesFreeze(model.Override{Flag: run.Flag, Owner: run.Schedule.Owner(), Controls: run.Schedule.RolloutTarget(),
		Schedule: run.Schedule, Progress: run.Progress}, now.UnixMilli())
	if run.Schedule.Cron != "" && !run.Progress.Over && run.Progress.State == "" {
		return withOccurrences(c, now, run)
	}
	return c
}

// advanceSchedule proposes a schedule's transition, and returns the delay before a retry, or 0 on success. The request ID is derived from
// the schedule and its due time, so a new leader's proposal is deduplicated, and the audit event names the schedule.
func (s *session) advanceSchedule(now time.Time, env *fsm.Environment, run fsm.DueSchedule) (again time.Duration) {
	c, id := advanceCommand(now, env, run), ""
	if c.ID != "" && !run.At.IsZero() {
		id = fmt.Sprintf("schedule/%s/%d", c.ID, run.At.Unix())
	}
	attempt := id
	if s.rejectedIDs[id] { // for example during a freeze: the result is cached under this ID for a day, but the schedule is still due
		attempt = fmt.Sprintf("%s/%d", id, now.UnixNano())
	}
	receipt, err := s.controller.proposeWithID(s.ctx, attempt, s.term, nil, c)
	if err == nil && receipt.Changed && !receipt.Replayed {
		return 0
	}
	s.rejectedIDs[id] = id != ""
	return s.retryDelay(env, "a schedule", slog.String("flag", run.Flag), err)
}

func expiryCommand(env *fsm.Environment, node string) fsm.ExpireKeys {
	return fsm.ExpireKeys{Scope: model.Scope{Tenant: env.Tenant(), Environment: env.Key()}, Node: node}
}

// expireKeys proposes the removal of a node's due keys, and returns the delay before a retry, or 0 on success. A date is removed together
// with its key, so a new leader cannot repeat the removal.
func (s *session) expireKeys(env *fsm.Environment, node string) (again time.Duration) {
	receipt, err := s.controller.proposeWithID(s.ctx, "", s.term, nil, expiryCommand(env, node))
	if err == nil && receipt.Changed {
		return 0
	}
	return s.retryDelay(env, "an end date", slog.String("item", node), err)
}

// retryDelay returns when to repeat a step that had no effect, and logs an unexpected error. err may be nil.
func (s *session) retryDelay(env *fsm.Environment, step string, item slog.Attr, err error) time.Duration {
	var e *model.Error
	switch {
	case err == nil:
	case errors.As(err, &e) && e.Kind == model.KindNotFound, proposal.IsExpectedRejection(err):
	case e != nil && (e.Kind == model.KindInvalid || e.Kind == model.KindDenied || e.Kind == model.KindInternal):
		s.controller.Logger.Error("cannot execute "+step+"; it will be retried", item,
			slog.String("environment", env.Key()), slog.Any("error", err))
		return proposal.IdleInterval // every attempt costs a log entry
	default:
		s.controller.Logger.Warn(step+" could not be executed", item, slog.String("environment", env.Key()), slog.Any("error", err))
	}
	return proposal.RetryDelay
}

// withOccurrences sets the latest due occurrence and the next occurrence of a recurring schedule. An invalid cron expression, which the API
// rejects, ends the schedule.
func withOccurrences(c fsm.AdvanceSchedule, now time.Time, run fsm.DueSchedule) fsm.AdvanceSchedule {
	cron, err := calendar.New(run.Schedule.Cron, run.Schedule.Zone)
	if err != nil {
		return c
	}
	newest, start := now, time.Time{}
	if run.At.IsZero() { // before the first occurrence
		start, _ = time.Parse(model.InstantLayout, run.Schedule.Start) // zero if the schedule has no start
	} else {
		newest, c.Skipped, err = cron.Newest(run.At, due.LimitToEnd(run.Schedule, now))
		if err == nil {
			c.At = model.Instant(newest.UnixMilli())
		}
	}
	if next, err := cron.First(start, newest); err == nil {
		c.Next = model.Instant(next.UnixMilli())
	}
	return c
}

// proposeWithID is propose with an explicit request ID. An empty ID is generated.
func (ctl *Controller) proposeWithID(ctx context.Context, id string, term uint64, revision *uint64, c fsm.Command) (fsm.Receipt, error) {
	p, err := ctl.newProposal(id, term, c)
	if err != nil {
		return fsm.Receipt{}, err
	}
	p.ExpectedRevision = revision
	return ctl.submit(ctx, p)
}

func (ctl *Controller) newProposal(id string, term uint64, c fsm.Command) (*fsm.Proposal, error) {
	command, err := fsm.EncodeCommand(c)
	if err != nil {
		return nil, err
	}
	if id == "" {
		id = fmt.Sprintf("pilot-%d-%d", term, ctl.sent.Add(1)) // unique because each term has one leader
	}
	return &fsm.Proposal{RequestID: id, Actor: systemActor(), ControllerTerm: term, Command: command}, nil
}

func (ctl *Controller) submit(ctx context.Context, p *fsm.Proposal) (fsm.Receipt, error) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	return ctl.Cluster.Propose(ctx, p)
}

func dueChangeCommand(env *fsm.Environment, c *fsm.Change) fsm.TransitionChange {
	return fsm.TransitionChange{Scope: model.Scope{Tenant: env.Tenant(), Environment: env.Key()}, ID: c.ID, Action: fsm.ChangeActionDue}
}

// applyScheduledChange proposes a due change request or promotion, and returns the delay before a retry, or 0 on success. The request ID is
// derived from the change, so a new leader's proposal is deduplicated. The state machine applies the change once, and only when it is due.
func (s *session) applyScheduledChange(now time.Time, env *fsm.Environment, c *fsm.Change) (again time.Duration) {
	id := "change/" + c.ID + "/apply"
	if c.Kind == fsm.ChangePromotion {
		id = "promotion/" + c.ID + "/execute"
	}
	if slices.ContainsFunc(c.Events, func(e fsm.ChangeEvent) bool { return e.Action == "reset-approvals" || e.Action == "hold" }) {
		id += "/" + strconv.FormatUint(c.Revision, 36) // an earlier proposal may have cleared its approvals instead of applying it
	}
	err := s.checkStart(now, dueChangeCommand(env, c))
	if err != nil {
		err = s.announceWait(env, c, "its metrics may be queried", err)
	} else {
		if _, err = s.controller.proposeWithID(s.ctx, id, s.term, nil, dueChangeCommand(env, c)); err == nil {
			return 0
		}
		if quota.IsRejection(err) {
			err = s.announceWait(env, c, "it fits", err)
		}
	}
	if err == nil {
		return overdueRetryDelay
	}
	if !proposal.IsExpectedRejection(err) {
		s.controller.Logger.Warn("a scheduled change could not be applied", slog.String("change", c.ID),
			slog.String("environment", env.Key()), slog.Any("error", err))
	}
	return proposal.RetryDelay
}
