package problem_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/phrase"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

func TestProblem_KeepsReleasedPrefixes(t *testing.T) {
	for code, prefix := range map[problem.Code]string{
		problem.InUse: phrase.InUse, problem.PossiblyInUse: phrase.PossiblyInUse, problem.PartialData: phrase.PartialData,
		problem.UsageUnknown: phrase.UsageUnknown, problem.NotMeasured: phrase.NotMeasured, problem.Blocked: "usage",
	} {
		require.True(t, strings.HasPrefix(problem.New(code, "usage is unknown").Error(), prefix), code)
	}
}

func TestFromError_SeparatesObjectAndAdvice(t *testing.T) {
	scope := model.Scope{Tenant: "acme", Environment: "dev"}
	for _, c := range []struct {
		err  model.Error
		want problem.Problem
	}{
		{
			model.Error{Kind: model.KindNotFound, Target: scope.Target(model.ObjectRoute, "web").String(),
				Detail: "not found; `hoist route list` shows them"},
			problem.Problem{Code: "NOT_FOUND", Object: "route/web", Message: "not found", Remedy: "`hoist route list` shows them"},
		},
		{
			model.Error{Target: scope.Target(model.ObjectEnvironment, "dev").String(), Detail: "it is busy (see hoist rollout list); wait"},
			problem.Problem{Object: "environment/dev", Message: "it is busy; wait", Remedy: "see hoist rollout list"},
		},
		{model.Error{Detail: "it changed; start over", Hint: "start over"}, problem.Problem{Message: "it changed", Remedy: "start over"}},
		{
			model.Error{Target: "body", Detail: "too old; run hoist cluster finalize"},
			problem.Problem{Message: "too old; run hoist cluster finalize"},
		},
	} {
		require.Equal(t, c.want, problem.FromError(&c.err))
	}
	require.Equal(t, problem.Problem{Code: "PROM_STALE", Message: "its diff has changed", Remedy: "validate again"},
		problem.FromCause("PROM_STALE: its diff has changed; validate again"))
}
