package problem_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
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
			model.Error{Kind: model.KindNotFound, Object: scope.Target(model.ObjectRoute, "web"),
				Detail: "not found; `hoist route list` shows them", Advice: []string{"`hoist route list` shows them"}},
			problem.Problem{Code: "NOT_FOUND", Object: "route/web", Message: "not found", Remedy: "`hoist route list` shows them"},
		},
		{
			model.Error{Target: scope.Target(model.ObjectEnvironment, "dev").String(), Detail: "it is busy (see hoist rollout list); wait",
				Advice: []string{"see hoist rollout list"}, Replayed: true},
			problem.Problem{Object: "environment/dev", Message: "it is busy; wait", Remedy: "see hoist rollout list"},
		},
		{model.Error{Detail: "it changed; start over", Advice: []string{"start over"}},
			problem.Problem{Message: "it changed", Remedy: "start over"}},
		{
			model.Error{Target: "body", Detail: "too old; run hoist cluster finalize"},
			problem.Problem{Message: "too old; run hoist cluster finalize"},
		},
	} {
		require.Equal(t, c.want, problem.FromError(&c.err))
	}
	require.Equal(t, problem.Problem{Code: "PROM_STALE", Message: "its diff has changed", Remedy: "create a new promotion"},
		problem.FromCause("PROM_STALE: its diff has changed; validate again"))
	require.Contains(t, problem.FromCause("CONFLICT: compare both values and edit the request, which resets its approvals").Message,
		"compare both values and open a new request")
}

func TestEncodeError_HasTimesAndSpecificCode(t *testing.T) {
	m := problem.EncodeError(&model.Error{Kind: model.KindNotFound, Replayed: true,
		Detail: `there is no flag "2030-01-01T00:00:00Z" at 2030-01-02T03:00:00Z (2030-01-02T03:00:00.250Z) or at 2030-01-02T03:00:00Z`})
	require.Equal(t, phrase.CodeUnknownFlag, m.GetCode())
	require.Len(t, m.GetTimes(), 2, "quoted input is not a time, and each spelling is listed once")
	require.Equal(t, "2030-01-02T03:00:00.250Z", m.GetTimes()[1].GetText())
	require.Equal(t, time.Date(2030, time.January, 2, 3, 0, 0, 250e6, time.UTC), m.GetTimes()[1].GetAt().AsTime())
}

func TestEncodeError_DoesNotParseQuotedText(t *testing.T) {
	const detail = `the environment is frozen: incident (hoist flag kill is allowed); flag "a" is killed; unkill it first; hoist env list`
	for _, replayed := range []bool{false, true} {
		m := problem.EncodeError(&model.Error{Kind: model.KindFrozen, Detail: detail, Replayed: replayed})
		require.Equal(t, detail, m.GetMessage())
		require.Empty(t, m.GetRemedy()+m.GetCommand())
	}
	m := problem.EncodeError(&model.Error{Kind: model.KindNotFound, Detail: `rule "there is no flag" not found`})
	require.Equal(t, "NOT_FOUND", m.GetCode())
}
