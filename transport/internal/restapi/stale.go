package restapi

import (
	"context"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
)

// A flag is stale if it has expired, has long served one variant to all users, or is no longer evaluated.

// staleFlag is a candidate for removal.
type staleFlag struct {
	Key     string   `json:"key"`
	Owner   string   `json:"owner"`
	Reasons []string `json:"reasons"`
	// When the oldest of the `reasons` began to apply.
	Since     string `json:"since"`
	Expires   string `json:"expires"`
	Temporary bool   `json:"temporary"`
	// The verdict is `unused` if nothing evaluates or needs the flag, `constant` if a fixed value can replace the flag in the code, and
	// `review` if you must decide from the `reasons`.
	Verdict string `json:"verdict"`
}

// staleList lists the stale flags of an environment.
type staleList struct {
	Items []staleFlag `json:"items"`
	rest.Position
	// Send this value as the parameter `cursor` to get the next page. It is absent on the last page.
	NextCursor string `json:"nextCursor,omitempty"`
	// True if a client downloads all flags without reporting which flags it evaluates. No flag is then reported as unused.
	ReadWhole bool     `json:"readWhole"`
	Warnings  []string `json:"warnings,omitempty"` // Why some flags without evaluations are not reported as unused.
}

// listStale lists the flags that can probably be removed.
func (c collection) listStale(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	env, err := source.FindEnvironment(r.State, r.Scope)
	if err != nil {
		return nil, err
	}
	days, err := parsePositiveInt(r.HTTP.URL.Query(), "days", operations.MaxStaleDays)
	if err != nil {
		return nil, err
	}
	found, err := c.ops.Stale(ctx, r.State, env, &hoistv1.StaleRequest{Days: days})
	if err != nil {
		return nil, err
	}
	selected, next, err := selectPage(r, found.GetFlags(), byID((*hoistv1.StaleFlag).GetKey))
	if err != nil {
		return nil, err
	}
	out := staleList{nil, rest.At(r.State), next, found.GetReadWhole(), found.GetWarnings()}
	for _, f := range selected {
		out.Items = append(out.Items, staleFlag{
			f.GetKey(), f.GetOwner(), f.GetReasons(), operations.TimestampText(f.GetSince()), f.GetExpires(), f.GetTemporary(),
			f.GetVerdict(),
		})
	}
	return &rest.Reply{Value: out}, nil
}
