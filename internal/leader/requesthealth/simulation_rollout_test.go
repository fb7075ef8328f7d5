package requesthealth

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// simulation runs the built-in plan for one kind of candidate and traffic.
type simulation struct {
	scenario
	load         traffic
	applications int  // among which the routes are divided; 0 means one
	usesDeadline bool // a weight ends undecided at the plan's deadline or after a day, instead of after an hour
}

// simulatedRollout is one run of a simulation.
type simulatedRollout struct {
	simulation
	Rollout
	random      *rand.Rand
	serveSlot   func(func(simulatedRequest))
	request     simulatedRequest // the current one, kept here to avoid an allocation
	unreported  []Counts         // by application
	hasNotified bool
}

// countRequest counts a request as sdk/spec/requests.md prescribes.
func (s *simulatedRollout) countRequest(next simulatedRequest) {
	const statusCallerLeft = 499
	s.request = next
	r, counts := &s.request, &s.unreported[next.route%len(s.unreported)]
	r.weight, r.atWeight = float64(s.Weight)/float64(model.All), s.TimeAtWeight
	r.isCandidate = r.position < r.weight
	s.change(r)
	t := &counts.StableGroups[r.group]
	if r.isCandidate {
		t = &counts.Candidate[r.group]
	}
	t.Classified++
	isHanging := r.ms > float64(hangingAfter.Milliseconds())
	if isHanging {
		t.Hanging++
	} else {
		t.Durations[min(bits.Len(uint(max(r.ms-1e-6, 0)/25)), Buckets-1)]++
	}
	switch luck := s.random.Float64(); {
	case luck < r.failures:
		t.Failed++
	case isHanging:
	case r.status == statusCallerLeft:
		t.Abandoned++
	case luck < r.failures+r.refusals || r.status >= 400:
		t.ClientErrors++
	case r.status >= 300 && r.status != http.StatusNotModified:
		t.Redirects++
	}
}

// measure reports the new requests of each application, whose process stays connected, and updates e.
func (s *simulatedRollout) measure(recorders []Recorder, e Evidence) Result {
	began, processes := time.Unix(1e9, 0), []Process{{IsConnected: true, HasWeight: true}}
	for i := range recorders {
		name, counts := strconv.Itoa(i), &s.unreported[i]
		counts.Stable = *counts.StableGroups.sum()
		recorders[i].Add(s.TimeAtWeight, counts, Others{})
		*counts = Counts{}
		e.Applications[name] = recorders[i].Read(s.TimeAtWeight)
		e.Presence[name] = e.Presence[name].Next(Observation{
			Now: began.Add(s.TimeAtWeight), WeightBegan: began, AttemptBegan: began, Counts: e.Applications[name], Processes: processes,
		})
	}
	return Judge(&model.Requests{}, s.Rollout, e)
}

// runWeight serves the current weight, and returns its last verdict.
func (s *simulatedRollout) runWeight() model.Verdict {
	const hold = 5 * time.Minute
	recorders, e := make([]Recorder, len(s.unreported)), Evidence{Applications: map[string]*Periods{}, Presence: map[string]Presence{}}
	deadline := time.Hour
	for s.TimeAtWeight = slotLength; ; s.TimeAtWeight += slotLength {
		s.IsStepDue = s.TimeAtWeight >= hold
		s.serveSlot(s.countRequest)
		result := s.measure(recorders, e)
		s.hasNotified = s.hasNotified || result.Reason != ""
		if result.Reference != nil {
			s.Reference = result.Reference
		}
		if s.usesDeadline && (result.Progresses || s.TimeAtWeight <= hold) {
			deadline = min(s.TimeAtWeight+time.Hour, 24*time.Hour)
		}
		if result.Verdict == rollBack || result.Verdict == pass && s.IsStepDue || s.TimeAtWeight >= deadline {
			return result.Verdict
		}
	}
}

// run serves the weights until one does not pass, and returns the last verdict.
func (s *simulatedRollout) run() model.Verdict {
	for _, s.Weight = range []model.Percent{model.All / 10, model.All / 4, model.All / 2, model.All} {
		if verdict := s.runWeight(); verdict != pass {
			return verdict
		}
	}
	return pass
}

// outcome has the percentages of rollouts by their end, and the median time at the last weight until a rollback.
type outcome struct {
	completed, undecided, rolledBack float64
	notified                         float64 // of a wait, or of the pause at the deadline
	median                           time.Duration
}

func (o outcome) String() string {
	return fmt.Sprintf("%.4g/%.4g/%.4g", o.completed, o.undecided, o.rolledBack)
}

func (s simulation) runRollouts(count int) outcome {
	ended, notified := map[model.Verdict][]time.Duration{}, 0
	for seed := range count {
		random := rand.New(rand.NewPCG(1, uint64(seed)))
		r := &simulatedRollout{simulation: s, random: random, serveSlot: s.load(random), unreported: make([]Counts, max(s.applications, 1))}
		verdict := r.run()
		ended[verdict] = append(ended[verdict], r.TimeAtWeight)
		if r.hasNotified || verdict == wait {
			notified++
		}
	}
	percent := func(n int) float64 { return 100 * float64(n) / float64(count) }
	o := outcome{percent(len(ended[pass])), percent(len(ended[wait])), percent(len(ended[rollBack])), percent(notified), time.Hour}
	if times := slices.Sorted(slices.Values(ended[rollBack])); len(times) > 0 {
		o.median = times[len(times)/2]
	}
	return o
}
