package requesthealth

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

// fast returns requests of up to 50 ms.
func fast(requests, failures uint64) Tally {
	return Tally{Durations: [Buckets]uint64{1: requests}, Failed: failures}
}

// lastMinuteOf returns periods in which each of the candidate's 16 groups had the same requests, all within the last minute.
func lastMinuteOf(eachGroup, stable Tally) *Periods {
	c := Counts{Stable: stable}
	for group := range Groups {
		c.Candidate[group] = eachGroup
	}
	return &Periods{AtWeight: c, LastMinute: c}
}

func TestJudge_GivesVerdictAndReason(t *testing.T) {
	const pass, fail, wait = model.VerdictSuccessful, model.VerdictFailed, model.VerdictUndecided
	stable := fast(2000, 10)
	healthy, oneUser := lastMinuteOf(fast(20, 0), stable), lastMinuteOf(fast(20, 0), stable)
	oneUser.AtWeight.Candidate[3] = fast(200, 200)
	lateFailure := lastMinuteOf(fast(20, 4), stable)
	lateFailure.AtWeight = lastMinuteOf(fast(2000, 4), fast(200_000, 1000)).AtWeight
	atFull := func(r *Rollout, _ *Evidence) { r.AtFullWeight, r.Reference = true, Reference{allApplications: stable} }

	for name, c := range map[string]struct {
		shop      *Periods
		edit      func(*Rollout, *Evidence)
		settings  model.Requests
		verdict   model.Verdict
		detail    string
		attention bool
	}{
		"healthy": {shop: healthy, verdict: pass, detail: "0 % of requests with on failed (0 of 320), against 0.5 % with off (10 of 2000)"},
		"failing": {shop: lastMinuteOf(fast(20, 4), stable), verdict: fail, detail: "20 % of requests with on failed (64 of 320)"},
		"slow":    {shop: lastMinuteOf(Tally{Durations: [Buckets]uint64{3: 5}}, stable), verdict: fail, detail: "took over 50 ms (80 of 80)"},
		"hanging": {shop: lastMinuteOf(Tally{Hanging: 1}, stable), verdict: fail, detail: "had no response after 30 s"},
		"late":    {shop: lateFailure, verdict: fail, detail: "failed in the last minute"},
		"few":     {shop: lastMinuteOf(fast(2, 0), stable), verdict: wait, detail: "32 of 100 requests"},
		"no keys": {shop: &Periods{Counts{WithoutKey: 7}, Counts{WithoutKey: 7}}, verdict: wait, detail: "7 that have no targetingKey"},
		"idle":    {shop: &Periods{healthy.AtWeight, Counts{Stable: stable}}, verdict: wait, detail: "none in the last minute"},
		"unclear": {shop: lastMinuteOf(fast(40, 1), fast(200, 1)), verdict: wait, detail: "above the allowance of 1.8 %"},

		"one user":  {shop: oneUser, verdict: wait, detail: "Only a few users", attention: true},
		"both fail": {shop: lastMinuteOf(fast(20, 6), fast(2000, 600)), verdict: wait, detail: "Both variants fail", attention: true},

		"no reports": {shop: &Periods{}, verdict: wait, detail: "on has 0 of 100 requests", attention: true},
		"blocked application": {
			shop: healthy, verdict: wait, detail: "mailer has stopped reporting", attention: true,
			edit: func(_ *Rollout, e *Evidence) {
				e.Applications["mailer"] = &Periods{AtWeight: Counts{Candidate: [Groups]Tally{{Hanging: 1}}}}
			},
		},
		"idle application": {
			shop: healthy, verdict: pass,
			edit: func(_ *Rollout, e *Evidence) { e.Applications["mailer"] = &Periods{AtWeight: healthy.AtWeight} },
		},

		"lower minimum": {shop: lastMinuteOf(fast(2, 0), stable), settings: model.Requests{MinRequests: new(30)}, verdict: pass},
		"wider margins": {
			shop:     lastMinuteOf(Tally{Durations: [Buckets]uint64{1: 10, 3: 10}, Failed: 4}, stable),
			settings: model.Requests{FailureMargin: new(0.3), SlowMargin: new(0.6), MaxFailureRate: new(0.3)}, verdict: pass,
		},
		"new weight":  {shop: healthy, edit: func(r *Rollout, _ *Evidence) { r.TimeAtWeight = hangingAfter }, verdict: wait, detail: "40 s"},
		"lost server": {shop: healthy, edit: func(_ *Rollout, e *Evidence) { e.LostServer = "n2" }, verdict: wait, detail: "server n2"},
		"small application": {
			shop: lastMinuteOf(fast(2000, 10), fast(200_000, 1000)), verdict: fail, detail: "failed in mailer (16 of 16)",
			edit: func(_ *Rollout, e *Evidence) { e.Applications["mailer"] = lastMinuteOf(fast(1, 1), fast(100, 0)) },
		},

		"healthy at 100 %": {shop: lastMinuteOf(fast(200, 1), Tally{}), edit: atFull, verdict: pass, detail: "at the previous weight"},
		"failing at 100 %": {shop: lastMinuteOf(fast(20, 4), Tally{}), edit: atFull, verdict: fail},
		"worse at 100 %":   {shop: lastMinuteOf(fast(200, 8), Tally{}), edit: atFull, verdict: wait, detail: "above 5 %", attention: true},
		"failing at 100 % after an outage": {
			shop: lastMinuteOf(fast(20, 4), Tally{}), verdict: wait, detail: "above the maxFailureRate", attention: true,
			edit: func(r *Rollout, _ *Evidence) {
				r.AtFullWeight, r.Reference = true, Reference{allApplications: fast(2000, 400)}
			},
		},
		"healthy alone": {shop: lastMinuteOf(fast(200, 8), Tally{}), verdict: pass, detail: "against a limit of 5 %"},
		"failing alone": {shop: lastMinuteOf(fast(20, 4), Tally{}), verdict: fail},
	} {
		t.Run(name, func(t *testing.T) {
			r := Rollout{Candidate: "on", Stable: "off", By: "targetingKey", TimeAtWeight: time.Minute}
			e := Evidence{Applications: map[string]*Periods{"shop": c.shop}}
			if c.edit != nil {
				c.edit(&r, &e)
			}
			got := Judge(&c.settings, r, e)
			assert.Equal(t, c.verdict, got.Verdict, got.Detail)
			assert.Contains(t, got.Detail, c.detail)
			assert.Equal(t, c.attention, got.NeedsAttention)
		})
	}
}

func TestReference_KeepsTheSumAndSmallApplicationsWithinTheLimit(t *testing.T) {
	name := func(i uint64) string { return fmt.Sprint(strings.Repeat("a", 100), i) }
	r := Reference{allApplications: fast(1_000_000, 5)}
	for i := range uint64(50) {
		r[name(i)] = fast(100+i, 0)
	}
	require.LessOrEqual(t, len(r.Encode()), model.MaxReference)
	got := DecodeReference(r.Encode())
	assert.Equal(t, r[allApplications], got[allApplications])
	assert.Equal(t, r[name(0)], got[name(0)])
	assert.NotContains(t, got, name(49))
}

func TestCrashingApplication_NeedsCrashesOneAfterAnother(t *testing.T) {
	crash := func(started, ended time.Duration) Crash {
		return Crash{"shop", started * time.Second, ended * time.Second}
	}
	never := func(string) bool { return false }
	assert.Equal(t, "shop", CrashingApplication([]Crash{crash(40, 30), crash(90, 70), crash(60, 50)}, never))
	assert.Empty(t, CrashingApplication([]Crash{crash(90, 70), crash(60, 50)}, never), "two crashes")
	assert.Empty(t, CrashingApplication([]Crash{crash(90, 70), crash(89, 50), crash(88, 30)}, never), "a deployment")
	assert.Empty(t, CrashingApplication([]Crash{crash(500, 400), crash(60, 50), crash(40, 30)}, never), "too far apart")
	assert.Equal(t, "shop", CrashingApplication([]Crash{crash(400, 390)}, func(string) bool { return true }), "a delayed restart")

	assert.True(t, crash(60, 10).Counts(time.Hour))
	assert.False(t, crash(60, 9).Counts(time.Hour), "it may reconnect")
	assert.False(t, crash(60, 10).Counts(59*time.Second), "it is older than the attempt")
	assert.False(t, crash(400, 10).Counts(time.Hour), "it ran for long")
}
