package operations

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/effect"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// maxForecastYears limits how far ahead flags are evaluated.
const maxForecastYears = 200

// currentTime returns this server's time, unless the leader's clock is ahead of it.
func currentTime(state *fsm.State) time.Time {
	return time.UnixMilli(max(time.Now().UnixMilli(), state.Now()))
}

// FlagTimeline returns what an existing flag serves now and later.
func FlagTimeline(state *fsm.State, env *fsm.Environment, key string) *hoistv1.FlagTimeline {
	o := effect.OutlookOf(state, env, key, currentTime(state))
	m := &hoistv1.FlagTimeline{Serves: o.Serves, OnlyVariant: o.OnlyVariant, Partial: !o.Complete}
	for _, u := range o.Upcoming {
		m.Upcoming = append(m.Upcoming, encodeUpcoming(u))
	}
	return m
}

func encodeUpcoming(u effect.Upcoming) *hoistv1.UpcomingChange {
	m := &hoistv1.UpcomingChange{Key: u.Key, Zone: u.Zone, Cause: u.Cause, CauseFlag: u.CauseFlag, Cron: u.Cron, Condition: u.Condition,
		Serves: u.Serves}
	if !u.At.IsZero() {
		m.At = timestamppb.New(u.At)
	}
	return m
}

// EvaluateFuture evaluates one flag, or all flags if key is empty, as of a future time. field names the time in errors. The response has no
// position.
func EvaluateFuture(
	state *fsm.State, scope model.Scope, key string, subject *evaluator.Context, field string, at time.Time,
) (*hoistv1.EvaluateAtResponse, error) {
	env, err := source.FindEnvironment(state, scope)
	if err != nil {
		return nil, err
	}
	now := currentTime(state)
	switch text := at.UTC().Format(time.RFC3339); {
	case at.Before(now.Add(-time.Minute)):
		return nil, rest.Malformed(field, text+" has passed; choose a later time, and check its time zone")
	case at.After(now.AddDate(maxForecastYears, 0, 0)):
		return nil, rest.Malformed(
			field,
			fmt.Sprintf("%s is in the future by more than %d years; choose an earlier time", text, maxForecastYears),
		)
	}
	forecast := effect.ForecastAt(state, env, key, subject, now, at)
	out := &hoistv1.EvaluateAtResponse{SelectedRevision: state.Index(), Forecast: &hoistv1.Forecast{Assumptions: forecast.Assumptions}}
	unknown := ""
	for _, f := range forecast.Flags {
		if f.Snapshot == nil {
			unknown = "too many changes are pending until then; choose an earlier time"
			out.Unknown = append(out.Unknown, &hoistv1.UnknownFlag{Key: f.Key, Reason: unknown})
			continue
		}
		if f.DecidedBy != nil {
			out.Forecast.DecidingChanges = append(out.Forecast.DecidingChanges, encodeUpcoming(*f.DecidedBy))
		}
		if flag, _, ok := f.Snapshot.Flag(f.Key); ok && !flag.Archived() {
			out.Evaluations = append(out.Evaluations, EvaluationMessage(flag, f.Snapshot.EvaluateCompiled(flag, subject)))
		}
	}
	if key == "" {
		return out, nil
	}
	if len(out.GetEvaluations()) == 0 {
		return nil, &model.Error{
			Kind:   model.KindNotFound,
			Op:     "evaluate",
			Target: fmt.Sprintf("flag %q at %s", key, at.UTC().Format(time.RFC3339)),
			Detail: cmp.Or(unknown, "it will not exist then, or will be archived; check the key and the environment"),
		}
	}
	out.Steps = wire.EncodeExplanation(forecast.Flags[0].Snapshot.Explain(key, subject))
	return out, nil
}
