package operations

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/duration"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/rest"
)

// Usage holds the operations on evaluation counts.
type Usage struct{ *Reader }

// Values of ListUsageRequest.include.
const (
	includeFlags       = "flags"
	includeUnknownKeys = "unknown-keys"
	includeAttributes  = "attributes"
)

// Get returns the evaluations of one flag over time.
func (u Usage) Get(
	ctx context.Context, state *fsm.State, env *fsm.Environment, r *hoistv1.GetUsageRequest,
) (*hoistv1.GetUsageResponse, error) {
	window, err := parseUsageWindow(r.GetWindow())
	if err != nil {
		return nil, err
	}
	step, err := parseUsageStep(r.GetStep(), window)
	if err != nil {
		return nil, err
	}
	flag, ok := env.Flag(r.GetKey())
	if !ok {
		return nil, KeyNotFound("read usage", model.ObjectFlag, r.GetKey(), env)
	}
	out := u.usage.Get(ctx, env, flag, window, step)
	out.Position = u.Position(state)
	return out, nil
}

// List returns the totals of many flags, the unknown keys and the context attributes.
func (u Usage) List(
	ctx context.Context, state *fsm.State, env *fsm.Environment, r *hoistv1.ListUsageRequest,
) (*hoistv1.ListUsageResponse, error) {
	window, err := parseUsageWindow(r.GetWindow())
	if err != nil {
		return nil, err
	}
	for _, part := range r.GetInclude() {
		if part != includeFlags && part != includeUnknownKeys && part != includeAttributes {
			return nil, rest.Malformed("include", fmt.Sprintf("invalid value %q: expected flags, unknown-keys or attributes", part))
		}
	}
	includes := func(part string) bool { return len(r.GetInclude()) == 0 || slices.Contains(r.GetInclude(), part) }
	switch {
	case len(r.GetKeys()) > usage.MaxKeys:
		return nil, rest.Malformed("keys", "at most 1,000 keys are allowed; omit them to select all flags")
	case len(r.GetKeys()) > 0 && !includes(includeFlags):
		return nil, rest.Malformed("keys", "keys select flags; add flags to include")
	}
	for _, key := range r.GetKeys() {
		if _, ok := env.Flag(key); !ok {
			return nil, KeyNotFound("read usage", model.ObjectFlag, key, env)
		}
	}
	out := u.usage.List(ctx, env, usage.Query{Window: window, Keys: r.GetKeys(), Flags: includes(includeFlags),
		UnknownKeys: includes(includeUnknownKeys), Attributes: includes(includeAttributes)})
	out.Position = u.Position(state)
	return out, nil
}

func parseUsageWindow(text string) (time.Duration, error) {
	if text == "" {
		return day, nil
	}
	window, err := duration.Parse(text)
	if err != nil || window < time.Minute || window > usage.MaxWindow {
		return 0, rest.Malformed("window",
			fmt.Sprintf("invalid window %q: expected a duration from 1m to 30d, which is how long counts are kept", text))
	}
	return window, nil
}

// parseUsageStep accepts the steps whose intervals are aligned with the stored minutes, hours and days.
func parseUsageStep(text string, window time.Duration) (time.Duration, error) {
	switch {
	case text != "":
	case window <= time.Hour:
		return time.Minute, nil
	case window <= 2*day:
		return time.Hour, nil
	default:
		return day, nil
	}
	step, err := duration.Parse(text)
	switch {
	case err != nil || step <= 0:
	case step%time.Hour == 0 && day%step == 0:
		return step, nil
	case step%time.Minute != 0 || time.Hour%step != 0:
	case window <= usage.MaxMinuteWindow:
		return step, nil
	default:
		return 0, rest.Malformed("step", "minutes are kept for 24 hours; use a step of at least 1h, or a window of at most 24h")
	}
	return 0, rest.Malformed("step",
		fmt.Sprintf("invalid step %q: expected minutes that divide an hour or hours that divide a day, such as 1m, 15m, 6h or 1d", text))
}
