package cleanup

import (
	"cmp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// fakeEnvironment has the flag f, and optionally the flag dependent, whose prerequisite is f.
type fakeEnvironment struct {
	flags       map[string]Flag
	overrides   []model.Override
	experiments []*model.Experiment
	guard       *model.Guard
}

func (e *fakeEnvironment) Overrides(string) []model.Override               { return e.overrides }
func (e *fakeEnvironment) Experiments() []*model.Experiment                { return e.experiments }
func (e *fakeEnvironment) LastGuard(model.ObjectKind, string) *model.Guard { return e.guard }
func (*fakeEnvironment) Routes() []*model.Route                            { return nil }
func (*fakeEnvironment) Used(string) (int64, bool)                         { return 0, false }
func (*fakeEnvironment) ReadWhole() (int64, bool)                          { return 0, false }

func (e *fakeEnvironment) Referrers(_ model.ObjectKind, key string) []string {
	if _, ok := e.flags["dependent"]; ok && key == "f" {
		return []string{"flag/dependent"}
	}
	return nil
}

func TestAdvisor_Verdict(t *testing.T) {
	const (
		created, since, recently, now = 100, 200, 250, 300

		allOn    = `"enabled":true,"default":{"variant":"on"}`
		offRule  = `{"id":"r","if":[{"attribute":"a","operator":"exists"}],"then":{"variant":"off"}}`
		targeted = allOn + `,"rules":[` + offRule + `]`
		split    = `"weights":[{"variant":"off","weight":0},{"variant":"on","weight":100000}]`
		allRule  = `"enabled":true,"default":{"variant":"off"},"rules":[{"id":"all","then":`
	)
	served := func(variants ...string) map[string]Counts {
		c := Counts{Last: recently, Variants: map[string]uint64{}}
		for _, v := range variants {
			c.Variants[v]++
		}
		return map[string]Counts{"f": c}
	}
	killedAt := func(at int64) func(string) (string, int64) {
		return func(string) (string, int64) { return model.OwnerKill, at }
	}
	draft := &model.Experiment{ExperimentPlan: model.ExperimentPlan{Key: "x", Flag: "f"}, State: model.ExperimentDraft}
	browser, team := []Reader{{Application: "web", ClientToken: true}}, []Reader{{Application: "api", Scope: model.Selector{"owner:web"}}}
	for name, c := range map[string]struct {
		flag         string // allOn if empty
		other        *evaluator.Flag
		env          fakeEnvironment
		evidence     Evidence
		recent       bool
		want         Status
		keep, reason string
	}{
		"launched":          {evidence: Evidence{Counts: served("on")}, want: Constant, keep: "on", reason: "serves on to all users"},
		"launched recently": {recent: true, want: Keep},
		"disabled": {
			flag: `"off":"off","default":{"variant":"on"}`, evidence: Evidence{Counts: served("off")}, want: Constant, keep: "off",
		},
		"targeted": {flag: targeted, evidence: Evidence{Counts: served("on")}, want: Keep},
		"expired": {
			flag: targeted + `,"expires":"1970-01-01"`, evidence: Evidence{Counts: served("on")}, want: Review, reason: "expired",
		},
		"permanent": {flag: allOn + `,"tags":["permanent"]`, want: Permanent},
		"unused":    {flag: targeted, want: Unused, reason: "never evaluated"},

		"rule for all users":  {flag: allRule + `{"variant":"on"}},` + offRule + `]`, want: Unused, keep: "on"},
		"split for all users": {flag: allRule + `{"split":{` + split + `}}}]`, want: Unused, reason: "without targetingKey can get off"},
		"split with missing":  {flag: `"enabled":true,"default":{"split":{"missing":"on",` + split + `}}`, want: Unused, keep: "on"},
		"split without missing": {
			flag: `"enabled":true,"default":{"split":{"by":"org",` + split + `}}`, want: Unused, reason: "without org can get the default",
		},

		"another variant served": {evidence: Evidence{Counts: served("on", "off")}, want: Review, reason: "also got off 1 time"},
		"errors served":          {evidence: Evidence{Counts: served("on", "")}, want: Review, reason: "also got the default"},
		"killed": {
			env: fakeEnvironment{overrides: []model.Override{{Owner: model.OwnerKill}}}, want: Review, reason: "killed",
		},
		"killed in the period": {evidence: Evidence{LastOverride: killedAt(recently)}, want: Review, reason: "was killed"},
		"killed long ago":      {evidence: Evidence{LastOverride: killedAt(created)}, want: Unused, keep: "on"},
		"in a rollout": {
			env: fakeEnvironment{overrides: []model.Override{{Owner: "rollout/r"}}}, evidence: Evidence{Counts: served("on")}, want: Keep,
		},
		"trigger": {evidence: Evidence{Triggers: map[string]int{"f": 1}}, want: Review, reason: "trigger"},
		"running guard": {
			env: fakeEnvironment{guard: &model.Guard{ID: "g7", Status: model.GuardRunning}}, want: Review, reason: "guard g7",
		},
		"passed guard": {
			env: fakeEnvironment{guard: &model.Guard{ID: "g7", Status: model.GuardPassed}}, want: Unused, keep: "on",
		},
		"draft experiment": {
			env: fakeEnvironment{experiments: []*model.Experiment{draft}}, want: Review, reason: "draft experiment x",
		},
		"variants in companion": {other: &evaluator.Flag{Key: "f.variant"}, want: Review, reason: "f.variant"},
		"dependent": {
			flag: targeted, other: &evaluator.Flag{Key: "dependent"}, want: Review, reason: "referenced by flag/dependent",
		},

		"not found by a caller": {
			evidence: Evidence{Counts: map[string]Counts{"f": {NotFound: true}}}, want: Unused, reason: "got the default in their code",
		},
		"hidden from the only reader": {evidence: Evidence{Readers: browser}, want: Unused, reason: `"web" does not receive it`},
		"evaluated by another reader": {evidence: Evidence{Readers: browser, Counts: served("on")}, want: Constant, keep: "on"},

		"hidden from the browser": {flag: targeted, evidence: Evidence{Readers: browser}, want: Unused},
		"visible to the browser": {
			flag: targeted + `,"clientVisible":true`, evidence: Evidence{Readers: browser}, want: Keep, reason: `by "web"`,
		},
		"outside the scope": {flag: targeted, evidence: Evidence{Readers: team}, want: Unused},
		"needed by the scope": {
			flag: targeted, other: &evaluator.Flag{Key: "dependent", Owner: "web"}, evidence: Evidence{Readers: team}, want: Keep,
		},
		"gap":                     {flag: targeted, evidence: Evidence{Gaps: []Gap{{}}}, want: Review, reason: "incomplete"},
		"gap before the creation": {flag: targeted, evidence: Evidence{Gaps: []Gap{{Until: created - 1}}}, want: Unused},
	} {
		t.Run(name, func(t *testing.T) {
			definition, err := evaluator.DecodeFlag(
				[]byte(`{"key":"f","type":"boolean","variants":[{"key":"on","value":true},{"key":"off","value":false}],` +
					cmp.Or(c.flag, allOn) + `}`))
			require.NoError(t, err)
			flag := Flag{definition, created, created}
			if c.recent {
				flag.UpdatedAt = recently
			}
			c.env.flags = map[string]Flag{"f": flag}
			if c.other != nil {
				c.env.flags[c.other.Key] = Flag{Flag: c.other}
			}
			e := c.evidence
			e.Environment, e.Now, e.Since, e.SettledSince = &c.env, now, since, since
			e.Flag = func(key string) (Flag, bool) { f, ok := c.env.flags[key]; return f, ok }
			v := NewAdvisor(e).Verdict("f")
			require.Equal(t, c.want, v.Status, v.Reasons)
			require.Equal(t, c.keep, cmp.Or(v.Value, &Value{}).Variant)
			require.Contains(t, strings.Join(v.Reasons, "; "), c.reason)
		})
	}
}
