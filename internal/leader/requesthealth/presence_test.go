package requesthealth

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func observeAfter(elapsed time.Duration, counts *Periods, processes ...Process) Observation {
	began := time.Unix(1_000_000, 0)
	return Observation{Now: began.Add(elapsed), WeightBegan: began, AttemptBegan: began, Counts: counts, Processes: processes}
}

func TestPresence_FollowsCountsAndRevisions(t *testing.T) {
	const early, late = 3 * time.Minute, 11 * time.Minute
	busy, hung := lastMinuteOf(fast(1, 0), Tally{}), &Periods{AtWeight: Counts{Candidate: ByGroup{{Hanging: 1}}}}
	busy.AgeMs = 60_000
	for name, c := range map[string]struct {
		Observation
		want State
	}{
		"counts with an old status": {observeAfter(early, busy, Process{HeardAgo: early}), Serving},
		"no traffic":                {observeAfter(early, nil, Process{HasWeight: true}), Starting},
		"no stream":                 {observeAfter(early, nil, Process{}), Lagging},
		"no stream for long":        {observeAfter(late, nil, Process{}), Excused},
		"ended":                     {observeAfter(early, nil, Process{HeardAgo: early}), Silent},
		"ended long ago":            {observeAfter(late, nil, Process{HeardAgo: late}), Excused},
		"blocked for long":          {observeAfter(late, nil, Process{HeardAgo: late, IsConnected: true}), Silent},
		"frozen after a flush":      {observeAfter(early, nil, Process{HeardAgo: early, IsIdle: true}), Excused},
		"stuck in a job":            {observeAfter(early, hung, Process{HasWeight: true}), Stuck},
		"closed after a long job":   {observeAfter(early, hung), Excused},
	} {
		assert.Equal(t, c.want, Presence{}.Next(c.Observation).State, name)
	}
}

func TestPresence_StartsAgainAfterAnAbsence(t *testing.T) {
	counts := &Periods{AgeMs: 180_000}
	p := Presence{}.Next(observeAfter(3*time.Minute, counts, Process{HeardAgo: 2 * time.Minute}))
	p = p.Next(observeAfter(4*time.Minute, counts, Process{HasWeight: true}))
	assert.Equal(t, Starting, p.State)
	assert.Equal(t, Serving, p.Next(observeAfter(4*time.Minute+MinTimeAtWeight, counts, Process{HasWeight: true})).State)
}

func TestPresence_IsStuckOnlyWithoutAResponseSinceTheHangingRequest(t *testing.T) {
	const hungAt, now = time.Minute, 4 * time.Minute
	for name, c := range map[string]struct {
		at     time.Duration
		report Counts
		want   State
	}{
		"earlier response":           {hungAt - 25*time.Second, Counts{Stable: fast(1, 0)}, Stuck},
		"response in the same round": {hungAt - time.Second, Counts{Stable: fast(1, 0)}, Serving},
		"later response":             {hungAt + time.Minute, Counts{Candidate: ByGroup{fast(1, 0)}}, Serving},
		"later hanging request":      {hungAt + time.Minute, Counts{Stable: Tally{Hanging: 1}}, Stuck},
	} {
		server, otherServer := NewRecorder(0), NewRecorder(0)
		server.Add(hungAt, &Counts{Candidate: ByGroup{{Hanging: 1}}}, Others{})
		otherServer.Add(c.at, &c.report, Others{})
		counts := server.Read(now)
		counts.Add(otherServer.Read(now))
		assert.Equal(t, c.want, Presence{}.Next(observeAfter(now, counts, Process{HasWeight: true})).State, name)
	}
}
