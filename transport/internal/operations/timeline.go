package operations

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// maxForecastYears limits how far ahead flags are evaluated.
const maxForecastYears = 200

// bytesPerForecast estimates the memory for one flag in a forecast, apart from its value.
const bytesPerForecast = 1 << 10

// tooManyChanges is the reason why a forecast lacks a flag.
const tooManyChanges = "too many changes are pending until then; choose an earlier time"

// FlagTimeline returns what an existing flag serves now and later.
func FlagTimeline(state *fsm.State, env *fsm.Environment, key string) *hoistv1.FlagTimeline {
	o := effect.OutlookOf(state, env, key, changereview.CurrentTime(state))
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
// position. Its memory stays reserved until ctx ends.
func EvaluateFuture(
	ctx context.Context, memory *limit.Memory, state *fsm.State, scope model.Scope,
	key string, subject *evaluator.Context, field string, at time.Time,
) (*hoistv1.EvaluateAtResponse, error) {
	env, err := source.FindEnvironment(state, scope)
	if err != nil {
		return nil, err
	}
	now := changereview.CurrentTime(state)
	switch text := at.UTC().Format(time.RFC3339); {
	case at.Before(now.Add(-time.Minute)):
		return nil, rest.Malformed(field, text+" has passed; choose a later time, and check its time zone")
	case at.After(now.AddDate(maxForecastYears, 0, 0)):
		return nil, rest.Malformed(field,
			fmt.Sprintf("%s is in the future by more than %d years; choose an earlier time", text, maxForecastYears))
	}
	budget := newResponseBudget(ctx, memory)
	out := &hoistv1.EvaluateAtResponse{SelectedRevision: state.Index(), Forecast: &hoistv1.Forecast{}}
	query := effect.ForecastQuery{Key: key, User: subject, Now: now, At: at, Reserve: budget.reserveBytes}
	out.Forecast.Assumptions, err = effect.ForecastAt(ctx, state, env, query, func(f effect.FlagForecast) error {
		if key != "" && f.Snapshot != nil {
			out.Steps = wire.EncodeExplanation(f.Snapshot.Explain(key, subject))
		}
		return addFlagForecast(out, f, subject, budget)
	})
	if err != nil {
		return nil, err
	}
	if key != "" && len(out.GetEvaluations()) == 0 {
		detail := "it will not exist then, or will be archived; check the key and the environment"
		if len(out.GetUnknown()) > 0 {
			detail = tooManyChanges
		}
		return nil, &model.Error{Kind: model.KindNotFound, Op: "evaluate", Detail: detail,
			Target: fmt.Sprintf("flag %q at %s", key, at.UTC().Format(time.RFC3339))}
	}
	sortByKey(out.GetEvaluations())
	sortByKey(out.GetUnknown())
	sortByKey(out.GetForecast().GetDecidingChanges())
	return out, nil
}

// addFlagForecast adds the result of one flag to a response. It keeps nothing of the flag's snapshot.
func addFlagForecast(out *hoistv1.EvaluateAtResponse, f effect.FlagForecast, subject *evaluator.Context, budget *responseBudget) error {
	if err := budget.reserveBytes(bytesPerForecast); err != nil {
		return err
	}
	if f.Snapshot == nil {
		out.Unknown = append(out.Unknown, &hoistv1.UnknownFlag{Key: f.Key, Reason: tooManyChanges})
		return nil
	}
	if f.DecidedBy != nil {
		out.Forecast.DecidingChanges = append(out.Forecast.DecidingChanges, encodeUpcoming(*f.DecidedBy))
	}
	flag, _, ok := f.Snapshot.Flag(f.Key)
	if !ok || flag.Archived() {
		return nil
	}
	result := f.Snapshot.EvaluateCompiled(flag, subject)
	if err := budget.Reserve(ShownSize, result.Value.AppendJSON(nil)); err != nil {
		return err
	}
	out.Evaluations = append(out.Evaluations, EvaluationMessage(flag, result))
	return nil
}

func sortByKey[M interface{ GetKey() string }](messages []M) {
	slices.SortFunc(messages, func(a, b M) int { return cmp.Compare(a.GetKey(), b.GetKey()) })
}
