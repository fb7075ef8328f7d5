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

// classified returns requests of up to 50 ms from an SDK that reports all symptoms.
func classified(requests uint64, symptoms Tally) Tally {
	symptoms.Durations[1], symptoms.Classified = requests, requests
	return symptoms
}

// lastMinuteOf returns periods in which each of the candidate's 16 groups had the same requests, all within the last minute.
func lastMinuteOf(eachGroup, stable Tally) *Periods {
	c := Counts{Stable: stable}
	for group := range Groups {
		c.Candidate[group] = eachGroup
	}
	return &Periods{AtWeight: c, LastMinute: c}
}

// withStablePoller returns periods with 20 requests in each group of both variants, and 160 more of one client of the stable variant.
func withStablePoller(candidateSymptoms, pollerSymptoms Tally) *Periods {
	var c Counts
	for group := range Groups {
		c.AddGroup(true, group, new(classified(20, candidateSymptoms)))
		c.AddGroup(false, group, new(classified(20, Tally{})))
	}
	c.AddGroup(false, 0, new(classified(160, pollerSymptoms)))
	return &Periods{AtWeight: c, LastMinute: c}
}

func TestJudge_GivesVerdictAndReason(t *testing.T) {
	stable := fast(2000, 10)
	healthy, oneUser := lastMinuteOf(fast(20, 0), stable), lastMinuteOf(fast(20, 0), stable)
	oneUser.AtWeight.Candidate[3] = fast(200, 200)
	lateFailure := lastMinuteOf(fast(20, 4), stable)
	lateFailure.AtWeight = lastMinuteOf(fast(2000, 4), fast(200_000, 1000)).AtWeight
	atFull := func(r *Rollout, _ *Evidence) {
		r.Weight, r.Reference = model.All, Reference{allApplications: {Tally: classified(2000, Tally{Failed: 10})}}
	}
	refused := lastMinuteOf(classified(20, Tally{ClientErrors: 4}), classified(2000, Tally{ClientErrors: 20}))
	fewRefused := lastMinuteOf(classified(20, Tally{}), classified(2000, Tally{}))
	for group := range 5 {
		fewRefused.AtWeight.Candidate[group].ClientErrors = 20
	}
	smallSample := lastMinuteOf(fast(7, 0), fast(84, 0))
	for group := range 7 {
		smallSample.AtWeight.Candidate[group].Durations[7] = 1
	}
	brokenForm := lastMinuteOf(fast(20, 0), stable)
	brokenForm.OthersAtWeight, brokenForm.OthersLastMinute = Others{2320, 320}, Others{2320, 320}
	longJobs, rareRoute := lastMinuteOf(Tally{Hanging: 20}, Tally{Hanging: 2000}), lastMinuteOf(fast(900, 7), fast(16_000, 32))
	isDue := func(r *Rollout, _ *Evidence) { r.IsStepDue = true }
	wide := Tally{Durations: [Buckets]uint64{1: 210, 3: 70, 4: 10, 5: 10}}
	tripled := lastMinuteOf(Tally{Durations: [Buckets]uint64{2: 21, 4: 7, 5: 1, 6: 1}}, wide)
	mostlyFast := Tally{Durations: [Buckets]uint64{0: 1400, 3: 600}}
	slowFastPages := lastMinuteOf(Tally{Durations: [Buckets]uint64{3: 20}}, mostlyFast)
	oneSlowUser := lastMinuteOf(Tally{Durations: [Buckets]uint64{0: 14, 3: 6}}, mostlyFast)
	oneSlowUser.AtWeight.Candidate[3].Durations[3] = 2000
	threeUsers := lastMinuteOf(fast(12, 0), fast(200, 0))
	failingAndSlow := lastMinuteOf(fast(20, 0), fast(200, 1))
	for group := range 3 {
		threeUsers.AtWeight.Candidate[group] = fast(18, 12)
		failingAndSlow.AtWeight.Candidate[group].Durations[3] = 20
		failingAndSlow.AtWeight.Candidate[group+3].Failed = 3
	}
	rejectingForm := lastMinuteOf(classified(20, Tally{}), classified(2000, Tally{Redirects: 640}))
	allow := func(difference string) model.Requests { return model.Requests{Allow: &[]string{difference}} }
	withMailer := func(state State) func(*Rollout, *Evidence) {
		return func(_ *Rollout, e *Evidence) { e.Presence = map[string]Presence{"mailer": {State: state}} }
	}

	for name, c := range map[string]struct {
		shop      *Periods
		edit      func(*Rollout, *Evidence)
		settings  model.Requests
		verdict   model.Verdict
		detail    string
		attention bool
	}{
		"healthy": {shop: healthy, verdict: pass, detail: "0 % of requests with on failed (0 of 320), against 0.5 % with off (10 of 2000)"},
		"failing": {shop: lastMinuteOf(fast(20, 4), stable), verdict: rollBack, detail: "off (10 of 2000). Search"},
		"slow":    {shop: lastMinuteOf(Tally{Durations: [Buckets]uint64{3: 5}}, stable), verdict: rollBack, detail: "took over 50 ms (80 of 80)"},
		"hanging": {shop: lastMinuteOf(Tally{Hanging: 1}, stable), verdict: rollBack, detail: "had no response after 30 s"},
		"late":    {shop: lateFailure, verdict: rollBack, detail: "failed in the last minute"},
		"few":     {shop: lastMinuteOf(fast(2, 0), stable), verdict: wait, detail: "32 of 100 requests"},
		"no keys": {
			shop: &Periods{AtWeight: Counts{WithoutKey: 7}, LastMinute: Counts{WithoutKey: 7}}, verdict: wait, detail: "7 without targetingKey",
		},
		"idle":    {shop: &Periods{AtWeight: healthy.AtWeight, LastMinute: Counts{Stable: stable}}, verdict: wait, detail: "none in the last minute"},
		"unclear": {shop: lastMinuteOf(fast(40, 1), fast(200, 1)), verdict: wait, detail: "above the allowance of 1.8 %"},

		"one user":  {shop: oneUser, verdict: wait, detail: "Only a few users", attention: true},
		"both fail": {shop: lastMinuteOf(fast(20, 6), fast(2000, 600)), verdict: wait, detail: "Both variants fail", attention: true},

		"no reports":          {shop: &Periods{}, verdict: wait, detail: "on has 0 of 100 requests", attention: true},
		"blocked application": {shop: healthy, edit: withMailer(Stuck), verdict: wait, detail: "mailer has stopped", attention: true},
		"lagging application": {shop: healthy, edit: withMailer(Lagging), verdict: wait, detail: "mailer has not received", attention: true},
		"late application":    {shop: healthy, edit: withMailer(Starting), verdict: wait, detail: "mailer has served this weight for 40 s"},
		"frozen function":     {shop: healthy, edit: withMailer(Excused), verdict: pass, detail: "lack of requests with on: mailer"},
		"missing server": {
			shop: healthy, verdict: wait, detail: "Server n2 does not respond", attention: true,
			edit: func(r *Rollout, e *Evidence) { withMailer(Silent)(r, e); e.MissingServer = "n2" },
		},

		"4xx":                       {shop: refused, verdict: rollBack, detail: "shop for `unhealthy request for flag checkout: kind=4xx`"},
		"allowed 4xx":               {shop: refused, settings: allow("4xx"), verdict: pass},
		"4xx of few users":          {shop: fewRefused, verdict: wait, detail: "Only a few users"},
		"few users delay a step":    {shop: fewRefused, edit: isDue, verdict: wait, detail: "Only a few users", attention: true},
		"4xx of a ring":             {shop: refused, edit: func(r *Rollout, _ *Evidence) { r.Weight = 0 }, verdict: wait, attention: true},
		"4xx without stable counts": {shop: lastMinuteOf(classified(20, Tally{ClientErrors: 4}), stable), verdict: pass},
		"redirects":                 {shop: lastMinuteOf(classified(20, Tally{Redirects: 20}), classified(2000, Tally{Redirects: 1400})), verdict: rollBack},
		"abandoned":                 {shop: lastMinuteOf(classified(25, Tally{Abandoned: 1}), classified(2000, Tally{})), verdict: rollBack},

		"4xx beside a stable poller": {
			shop:    withStablePoller(Tally{ClientErrors: 4}, Tally{ClientErrors: 160}),
			verdict: wait, detail: "33 % with off (160 of 480), or 0 % without its most affected users",
		},
		"redirects beside a stable poller": {shop: withStablePoller(Tally{Redirects: 4}, Tally{Redirects: 160}), verdict: wait},
		"healthy beside a stable poller":   {shop: withStablePoller(Tally{}, Tally{Redirects: 160}), verdict: pass},
		"redirects at 100 %":               {shop: lastMinuteOf(classified(20, Tally{Redirects: 5}), Tally{}), edit: atFull, verdict: pass},
		"4xx at 100 %":                     {shop: lastMinuteOf(classified(20, Tally{ClientErrors: 5}), Tally{}), edit: atFull, verdict: rollBack},

		"fewer redirects":         {shop: rejectingForm, edit: isDue, verdict: wait, detail: "far fewer", attention: true},
		"allowed fewer redirects": {shop: rejectingForm, settings: allow("redirects"), verdict: pass},
		"tripled durations":       {shop: tripled, edit: isDue, verdict: wait, detail: "50–100 ms, against 25–50 ms", attention: true},
		"allowed tripling":        {shop: tripled, settings: allow("slow"), verdict: pass},
		"only a higher median":    {shop: lastMinuteOf(Tally{Durations: [Buckets]uint64{2: 21, 3: 7, 4: 1, 5: 1}}, wide), verdict: pass},

		"much higher median": {
			shop: slowFastPages, edit: isDue, verdict: wait, detail: "The median is much higher: 100–200 ms, against", attention: true,
		},
		"allowed much higher median":     {shop: slowFastPages, settings: allow("slow"), verdict: pass},
		"much higher median of one user": {shop: oneSlowUser, verdict: pass},
		"three failing users":            {shop: threeUsers, verdict: rollBack, detail: "Only a few users were affected"},
		"failures beside slowness": {
			shop: failingAndSlow, edit: isDue, verdict: wait, detail: "of requests with on failed", attention: true,
		},

		"slightly slower near two bounds": {
			shop:    lastMinuteOf(Tally{Durations: [Buckets]uint64{1: 42, 2: 52, 3: 6}}, Tally{Durations: [Buckets]uint64{1: 510, 2: 442, 3: 48}}),
			verdict: pass,
		},

		"quiet minute": {shop: &Periods{AtWeight: lastMinuteOf(fast(2, 0), stable).AtWeight}, verdict: wait, detail: "32 of 100"},
		"silence":      {shop: &Periods{AtWeight: healthy.AtWeight}, verdict: wait, detail: "last minute. Check", attention: true},
		"silence after a doubt": {
			shop:    &Periods{AtWeight: lastMinuteOf(fast(40, 1), fast(200, 1)).AtWeight},
			verdict: wait, detail: "above the allowance", attention: true,
		},

		"slower median": {
			shop:    lastMinuteOf(Tally{Durations: [Buckets]uint64{5: 17, 6: 3}}, Tally{Durations: [Buckets]uint64{1: 1700, 6: 300}}),
			verdict: rollBack, detail: "took over 400 ms",
		},
		"slow tail":            {shop: lastMinuteOf(Tally{Durations: [Buckets]uint64{1: 49, 9: 1}}, stable), verdict: rollBack, detail: "over 6.4 s"},
		"allowed slowness":     {shop: lastMinuteOf(Tally{Durations: [Buckets]uint64{9: 20}}, stable), settings: allow("slow"), verdict: pass},
		"slower at 100 %":      {shop: lastMinuteOf(Tally{Durations: [Buckets]uint64{3: 20}}, Tally{}), edit: atFull, verdict: pass},
		"much slower at 100 %": {shop: lastMinuteOf(Tally{Durations: [Buckets]uint64{4: 20}}, Tally{}), edit: atFull, verdict: rollBack},
		"warm-up":              {shop: lastMinuteOf(Tally{Untimed: 20, WarmUp: 20}, stable), verdict: wait, detail: "initialDelay"},

		"doubt delays a step": {
			shop: lastMinuteOf(fast(40, 1), fast(200, 1)), edit: isDue,
			verdict: wait, attention: true,
		},
		"slow tail of few requests": {shop: smallSample, verdict: wait, detail: "needs more requests"},
		"too fast for the log":      {shop: lastMinuteOf(Tally{Durations: [Buckets]uint64{3: 5}}, stable), verdict: rollBack, detail: "those of shop"},
		"guests":                    {shop: lastMinuteOf(Tally{Untimed: 20}, Tally{}), edit: atFull, verdict: pass, detail: "requests without targetingKey"},

		"rare route":          {shop: rareRoute, verdict: wait, detail: "more than twice as frequent", attention: true},
		"accepted rare route": {shop: rareRoute, settings: model.Requests{FailureMargin: new(0.01)}, verdict: pass},
		"long jobs":           {shop: longJobs, verdict: wait, detail: "cannot be compared", attention: true},
		"allowed long jobs":   {shop: longJobs, settings: model.Requests{SlowMargin: new(1.0)}, verdict: pass},
		"broken form":         {shop: brokenForm, verdict: wait, detail: "failed outside the comparison"},
		"form delays a step":  {shop: brokenForm, edit: isDue, verdict: wait, attention: true},
		"allowed broken form": {shop: brokenForm, settings: allow("other"), verdict: pass},
		"failing traffic has stopped": {
			shop:    &Periods{AtWeight: lastMinuteOf(fast(20, 3), fast(2000, 300)).AtWeight, LastMinute: Counts{Candidate: ByGroup{fast(2, 0)}}},
			verdict: wait, detail: "in a minute with 100 requests",
		},
		"finished batch job": {
			shop: healthy, verdict: pass,
			edit: func(_ *Rollout, e *Evidence) {
				e.Applications["cron"] = &Periods{AtWeight: Counts{Candidate: ByGroup{{Hanging: 3}}, Stable: Tally{Hanging: 3}}}
				e.Presence = map[string]Presence{"cron": {State: Excused, HasFinished: true}}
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
			shop: lastMinuteOf(fast(2000, 10), fast(200_000, 1000)), verdict: rollBack, detail: "failed in mailer (16 of 16)",
			edit: func(_ *Rollout, e *Evidence) { e.Applications["mailer"] = lastMinuteOf(fast(1, 1), fast(100, 0)) },
		},

		"healthy at 100 %": {shop: lastMinuteOf(fast(200, 1), Tally{}), edit: atFull, verdict: pass, detail: "at the previous weight"},
		"failing at 100 %": {shop: lastMinuteOf(fast(20, 4), Tally{}), edit: atFull, verdict: rollBack},
		"worse at 100 %":   {shop: lastMinuteOf(fast(200, 8), Tally{}), edit: atFull, verdict: wait, detail: "above 5 %", attention: true},
		"failing at 100 % after an outage": {
			shop: lastMinuteOf(fast(20, 4), Tally{}), verdict: wait, detail: "above the maxFailureRate", attention: true,
			edit: func(r *Rollout, _ *Evidence) {
				r.Weight, r.Reference = model.All, Reference{allApplications: {Tally: fast(2000, 400)}}
			},
		},
		"healthy alone": {shop: lastMinuteOf(fast(200, 8), Tally{}), verdict: pass, detail: "against a limit of 5 %"},
		"failing alone": {shop: lastMinuteOf(fast(20, 4), Tally{}), verdict: rollBack},
	} {
		t.Run(name, func(t *testing.T) {
			r := Rollout{
				Flag:         "checkout",
				Candidate:    "on",
				Stable:       "off",
				By:           "targetingKey",
				Weight:       model.All / 10,
				TimeAtWeight: time.Minute,
			}
			e := Evidence{Applications: map[string]*Periods{"shop": c.shop}}
			if c.edit != nil {
				c.edit(&r, &e)
			}
			got := Judge(&c.settings, r, e)
			assert.Equal(t, c.verdict, got.Verdict, got.Detail)
			assert.Contains(t, got.Detail, c.detail)
			assert.Equal(t, c.attention, got.Reason != "")
		})
	}
}

func TestJudge_MarksTheDecidingRow(t *testing.T) {
	shop := lastMinuteOf(Tally{Durations: [Buckets]uint64{5: 8, 6: 2}}, classified(2000, Tally{Failed: 10, Redirects: 40}))
	r := Rollout{Candidate: "on", Stable: "off", Weight: model.All / 4}
	table := Judge(&model.Requests{}, r, Evidence{Applications: map[string]*Periods{"shop": shop}}).Table
	lines := []string{table.Caption}
	for _, row := range table.Rows {
		lines = append(lines, fmt.Sprintf("%s|%s|%s|%t", row.Label, row.Candidate, row.Stable, row.Deciding))
	}
	assert.Equal(t, []string{
		"shop at 25 %", "Requests|160|2000|false", "Failed|0 %|0.5 %|false", "Hanging|0 %|0 %|false", "Abandoned|-|0 %|false",
		"4xx|-|0 %|false", "Redirects|-|2 %|false", "Over 800 ms|20 %|0 %|true", "Median|400–800 ms|25–50 ms|false",
		"95th percentile|800 ms–1.6 s|25–50 ms|false",
	}, lines)
}

func TestSpread_GrowsWithTheDifferencesBetweenGroups(t *testing.T) {
	var groups groupRates
	groups[0] = rate{5, 100}
	assert.Equal(t, 100.0, groups.spread(), "one group has all requests")
	for group := range groups {
		groups[group] = rate{5, 100}
	}
	assert.Equal(t, 1.0, groups.spread())
	for group := range groups {
		groups[group].bad = float64(100 * (group % 2))
	}
	assert.InDelta(t, 100.0*16/15, groups.spread(), 1e-9, "each group is one observation")
}

func TestReference_ReadsThatOfVersion9(t *testing.T) {
	got := DecodeReference(`{"":{"durations":[0,2000,0,0,0,0,0,0,0,0,0,0],"failed":10}}`)[allApplications]
	assert.Equal(t, fast(2000, 10), got.Tally)
	assert.Equal(t, 1.0, got.spread(failed))
}

func TestReference_KeepsTheSumAndSmallApplicationsWithinTheLimit(t *testing.T) {
	name := func(i uint64) string { return fmt.Sprint(strings.Repeat("a", 100), i) }
	r := Reference{allApplications: {Tally: fast(1_000_000, 5), Spreads: []float64{2.5}}}
	for i := range uint64(50) {
		r[name(i)] = baseline{Tally: fast(100+i, 0)}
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
	assert.Empty(t, CrashingApplication([]Crash{crash(90, 70), crash(60, 50), crash(40, 9)}, never), "it may reconnect")
	assert.False(t, crash(60, 10).Counts(59*time.Second), "it is older than the attempt")
	assert.False(t, crash(400, 10).Counts(time.Hour), "it ran for long")
}

func TestJudge_ProgressesOnlyWhileTheCountHasRisenWithinADay(t *testing.T) {
	recorder := NewRecorder(0)
	progresses := func(now time.Duration) bool {
		e := Evidence{Applications: map[string]*Periods{"shop": recorder.Read(now)}}
		return Judge(&model.Requests{}, Rollout{Weight: model.All / 10, TimeAtWeight: now}, e).Progresses
	}
	require.False(t, progresses(time.Hour), "without any request")
	recorder.Add(time.Hour, &Counts{Stable: fast(5, 0)}, Others{})
	require.True(t, progresses(23*time.Hour))
	require.False(t, progresses(25*time.Hour), "without a request of the candidate")
	recorder.Add(30*time.Hour, &Counts{Candidate: ByGroup{fast(1, 0)}}, Others{})
	require.True(t, progresses(53*time.Hour))
	require.False(t, progresses(55*time.Hour))
	recorder.Add(60*time.Hour, &Counts{Candidate: ByGroup{fast(100, 4)}}, Others{})
	require.False(t, progresses(61*time.Hour), "with enough requests")
}

func TestJudge_NamesAnIdleApplicationThatMayBeBlocked(t *testing.T) {
	now := time.Unix(1e9, 0)
	for worker, frozen := range map[Process]string{
		{IsIdle: true, IsConnected: true, HeardAgo: 2 * time.Minute}: "worker",
		{IsIdle: true, IsConnected: true, HeardAgo: time.Second}:     "",
		{IsIdle: true, IsConnected: true, HeardAgo: time.Hour}:       "",
		{IsIdle: true, HeardAgo: 2 * time.Minute}:                    "",
	} {
		presence := Presence{}.Next(Observation{Now: now, AttemptBegan: now.Add(-5 * time.Minute), Processes: []Process{worker}})
		result := Judge(&model.Requests{}, Rollout{Weight: model.All / 10, TimeAtWeight: time.Minute}, Evidence{
			Applications: map[string]*Periods{"shop": lastMinuteOf(fast(20, 0), fast(2000, 0))},
			Presence:     map[string]Presence{"worker": presence},
		})
		require.Equal(t, model.VerdictSuccessful, result.Verdict)
		require.Equal(t, frozen, result.Frozen, "%+v", worker)
	}
}
