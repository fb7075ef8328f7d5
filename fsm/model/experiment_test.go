package model_test

import (
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

const checkoutExperiment = `{"key":"express","flag":"checkout","metric":"orders",
	"arms":[{"variant":"old","weight":60},{"variant":"new","weight":40}]}`

func TestExperimentCheck_NamesInvalidField(t *testing.T) {
	assertProblems(t, checkoutExperiment, (*model.ExperimentPlan).Check, map[string]string{
		`"arms":` + jsonList(1, `{"variant":"v%d","weight":100}`):                       "/arms",
		`"arms":` + jsonList(10, `{"variant":"v%d","weight":10}`):                       valid,
		`"arms":` + jsonList(20, `{"variant":"v%d","weight":5}`):                        "/arms",
		`"arms":` + jsonList(3, `{"variant":"v%d","weight":33.333}`):                    "/arms",
		`"arms":` + jsonList(2, `{"variant":"same","weight":50}`):                       "/arms/1/variant",
		`"arms":[{"variant":"old","weight":100},{"variant":"new","weight":0}]`:          "/arms/1/weight",
		`"arms":` + jsonList(10, `{"variant":"v%d","weight":10}`) + `,"breakdown":[""]`: "/breakdown/0",

		`"guardrails":` + jsonList(20, `"m%d"`):         valid,
		`"guardrails":` + jsonList(21, `"m%d"`):         "/guardrails",
		`"guardrails":["orders"]`:                       "/guardrails/0",
		`"guardrails":["errors","errors"]`:              "/guardrails/1",
		`"pauseOnGuardrail":true`:                       "/pauseOnGuardrail",
		`"pauseOnGuardrail":true,"guardrails":["m"]`:    valid,
		`"plannedUsers":99`:                             "/plannedUsers",
		`"plannedUsers":100,"plannedEnd":true`:          valid,
		`"plannedUsers":1000000000`:                     valid,
		`"plannedUsers":1000000001`:                     "/plannedUsers",
		`"plannedEnd":true`:                             "/plannedUsers",
		`"groupShare":50`:                               "/group",
		`"group":"shop"`:                                "/groupShare",
		`"group":"shop","groupShare":100`:               valid,
		`"covariate":"spend"`:                           valid,
		`"covariate":"/account/spend"`:                  "/covariate",
		`"covariate":"targetingKey"`:                    "/covariate",
		`"splitBy":"company","breakdown":["company"]`:   "/breakdown/0",
		`"breakdown":["country","platform","language"]`: valid,
		`"breakdown":` + jsonList(4, `"a%d"`):           "/breakdown",
		`"breakdown":["country","country"]`:             "/breakdown/1",
		`"minDuration":"999ms"`:                         "/minDuration",
		`"minDuration":"1s"`:                            valid,
		`"minDuration":"365d"`:                          valid,
		`"minDuration":"366d"`:                          "/minDuration",
	})
}

func TestOutcomeMetricCheck_NamesInvalidField(t *testing.T) {
	assertProblems(t, `{"key":"orders","kind":"rate","event":"order","good":"up","window":"1h"}`, (*model.OutcomeMetric).Check,
		map[string]string{
			`"event":""`:                           "/event",
			`"kind":"median"`:                      "/kind",
			`"good":"left"`:                        "/good",
			`"window":"0s"`:                        "/window",
			`"window":"30d","grace":"30d"`:         valid,
			`"window":"720h1ms"`:                   "/window",
			`"grace":"999ms"`:                      "/grace",
			`"grace":"31d"`:                        "/grace",
			`"threshold":300`:                      "/threshold",
			`"kind":"quantile"`:                    "/threshold",
			`"kind":"quantile","threshold":300`:    valid,
			`"margin":99.999`:                      valid,
			`"margin":100`:                         "/margin",
			`"cap":10`:                             "/cap",
			`"kind":"mean","cap":1e9`:              valid,
			`"kind":"mean","cap":2e9`:              "/cap",
			`"denominator":"visit"`:                "/denominator",
			`"kind":"count","denominator":"order"`: "/denominator",
			`"kind":"mean","denominator":"order"`:  valid,
		})
}

func TestExperimentState_AllowsActions(t *testing.T) {
	for state, want := range map[model.ExperimentState]string{
		model.ExperimentDraft: "start", model.ExperimentRunning: "pause ship keep", model.ExperimentPaused: "resume ship keep",
		model.ExperimentCompleted: "archive", model.ExperimentArchived: "",
	} {
		assert.Equal(t, want, strings.Join(state.Allowed(), " "), state)
	}
}

func TestExperiment_ServesItsStatedShare(t *testing.T) {
	for fields, want := range map[string]model.Percent{
		`{"state":"RUNNING"}`: 40_000,
		`{"state":"PAUSED"}`:  0,
		`{"state":"RUNNING","group":"shop","groupShare":50,"places":[{"from":0,"to":20},{"from":70,"to":100}]}`: 20_000,
	} {
		e := decode[model.Experiment](t, checkoutExperiment, fields)
		assert.Equal(t, []model.Percent{want, model.All - want, 0}, []model.Percent{e.Share("new"), e.Share("old"), e.Share("off")}, fields)
		assert.InDelta(t, sampleSize*int(want)/int(model.All), len(usersOfNew(t, e.Effect())), sampleError, fields)
		assert.Equal(t, "old", servedTo(t, checkoutFlag(t, ""), "", model.Override{Controls: "default", Effect: e.Effect()}).Variant)
	}
}

func TestExperimentGroup_IsMutuallyExclusive(t *testing.T) {
	var taken []model.BucketRange
	members := map[string]int{}
	for _, key := range []string{"first", "second"} {
		e := decode[model.Experiment](t, checkoutExperiment, `{"key":"`+key+`","state":"RUNNING","group":"shop"}`)
		e.Ranges = model.FirstBuckets(model.FreeBuckets(taken), 40_000)
		taken = append(taken, e.Ranges...)
		for _, user := range usersOfNew(t, e.Effect()) {
			members[user]++
			assert.Equal(t, 1, members[user], user)
		}
	}
	assert.InDelta(t, sampleSize*0.8*0.4, len(members), sampleError)
	assert.Equal(t, model.Percent(20_000), model.BucketsSize(model.FreeBuckets(taken)))
}

func TestExperiment_PausesDoNotCountTowardsMinDuration(t *testing.T) {
	e := decode[model.Experiment](t, checkoutExperiment, `{"minDuration":"3h","state":"PAUSED"}`)
	e.Ran = hour
	assert.Equal(t, []int64{math.MaxInt64, hour}, []int64{e.MinDurationEnd(), e.RanFor(start)})
	e.State, e.Since = model.ExperimentRunning, start
	e.BeginRound(start)
	assert.Equal(t, []int64{start + 2*hour, 2 * hour}, []int64{e.MinDurationEnd(), e.RanFor(start + hour)})
}

func TestOutcomeBlockCheck_RejectsImpossibleCounts(t *testing.T) {
	check := func(b *model.OutcomeBlock) evaluator.Problems { return b.Check("") }
	assertProblems(t, `{"metric":"orders","seq":1,"arms":[{"people":1,"events":1},{}]}`, check, map[string]string{
		`"seq":0`:                                 "/seq",
		`"arms":[{"people":1,"events":2}]`:        "/arms/0",
		`"arms":[{"people":1,"events":-1}]`:       "/arms/0",
		`"arms":[{"squares":-1}]`:                 "/arms/0",
		`"verdicts":[{"arm":0}]`:                  "/verdicts/0/arm",
		`"verdicts":[{"arm":1}]`:                  valid,
		`"verdicts":[{"arm":2}]`:                  "/verdicts/0/arm",
		`"evidence":[{"safe":-1000000000000}]`:    valid,
		`"evidence":[{"worse":1000000000001}]`:    "/evidence/0",
		`"evidence":[{},{"safe":-1000000000001}]`: "/evidence/1",
	})
}

func TestMetricOutcomes_AddBlocksAndKeepPeakOfEvidence(t *testing.T) {
	m := model.MetricOutcomes{Arms: make([]model.OutcomeCount, 2), Evidence: make([]model.OutcomeProofs, 1)}
	for _, worse := range []int64{5, -3} {
		block := model.OutcomeBlock{
			Arms:     []model.OutcomeCount{{Users: 10}, {Users: 20, Events: 2}},
			Evidence: []model.OutcomeEvidence{{Worse: worse}},
		}
		m, _ = m.With(block, start)
	}
	assert.Equal(t, []model.OutcomeCount{{Users: 20}, {Users: 40, Events: 4}}, m.Arms)
	assert.Equal(t, model.OutcomeProof{Now: 2, Most: 5}, m.Evidence[0].Worse)
	_, ok := m.With(model.OutcomeBlock{Arms: []model.OutcomeCount{{Users: math.MaxInt64}}}, start)
	assert.False(t, ok, "an overflow is rejected")
}
