package warnings

import (
	"context"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/routekill"
)

// anonymousTargetWarnings reports the routes whose requests without a user a write or its change request moves, or leaves at a target with
// 0 %. It omits a route that sends all requests to one target.
func (*Checker) anonymousTargetWarnings(_ context.Context, w *Write) (warnings problem.List) {
	after, isReadable := w.readableEnvironment()
	before, existed := w.environmentIn(w.Before)
	if !isReadable || !existed || !w.Receipt.GetChanged() || len(after.Routes()) == 0 {
		return nil
	}
	revision := w.revision()
	if c, ok := w.ChangeRequest(after, w.Receipt); ok && changereview.IsPending(c) {
		if before, after = after, w.Preview.Of(w.After, after, c).After; after == nil {
			return nil
		}
	}
	for _, route := range routekill.AffectedRoutes(after, revision, nil) {
		was, is := desiredSplit(before, route.Key), desiredSplit(after, route.Key)
		if was == nil || is == nil {
			continue
		}
		var warning problem.Problem
		switch moves := was.Nobody != is.Nobody; {
		case !hasAnonymousShare(is) && (moves || hasAnonymousShare(was)):
			warning = problem.New(problem.AnonymousTarget, "route %s sends requests without %s to %s, although that target has 0%%",
				route.Key, route.User, is.Nobody)
		case moves && len(is.Shares()) > 1:
			warning = problem.New(problem.AnonymousTarget, "route %s moves all requests without %s from %s to %s",
				route.Key, route.User, was.Nobody, is.Nobody)
		default:
			continue
		}
		warning.Remedy = "to choose their variant, set `missing` in the split of flag " + route.Flag
		warnings = append(warnings, warning.About(model.ObjectRoute, route.Key))
	}
	return warnings.Limit(maxFlagWarnings, "%d more routes change the target of requests without a user")
}

// desiredSplit returns the split that proxies apply for a route, or nil if the route does not exist or its flag yields no split.
func desiredSplit(env *fsm.Environment, key string) *model.RouteSplit {
	route, ok := env.Route(key)
	if !ok {
		return nil
	}
	split, _ := routekill.WithOffTarget(env, route).Split(env.Snapshot()) // the status of the route reports the error
	return split
}

// hasAnonymousShare reports whether the target of requests without a user also gets users.
func hasAnonymousShare(split *model.RouteSplit) bool {
	return slices.ContainsFunc(split.Pieces, func(piece model.RoutePiece) bool { return piece.Target == split.Nobody })
}
