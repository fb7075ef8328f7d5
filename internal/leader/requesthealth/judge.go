package requesthealth

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// MinTimeAtWeight is how long a weight must have been served before it can pass. Its first hanging requests are reported by then.
const MinTimeAtWeight = hangingAfter + 10*time.Second

// allApplications stands for the sum of all applications. No application has this name.
const allApplications = ""

// Evidence is what the servers know about the applications of a rollout.
type Evidence struct {
	Applications map[string]*Periods // the counts under the rollout's current label, by application
	LostServer   string              // a server that has just stopped responding, so that its clients may not have moved yet
	Silent       []string            // the applications whose processes have all stopped reporting without a clean exit
	Crashes      []Crash
}

// Rollout is the state of the rollout that is checked.
type Rollout struct {
	Candidate, Stable string // the names of the variants
	By                string // the attribute that the split uses
	TimeAtWeight      time.Duration
	AtFullWeight      bool
	Reference         Reference // the last Result.Reference of this attempt; may be nil
}

// Result is the judgement of one measurement. Its values are the rates of failed requests at this weight.
type Result struct {
	model.Measurement
	NeedsAttention bool      // the verdict is undecided, and more requests alone will not change that
	Reference      Reference // the stable counts to keep for 100 %; nil to keep the earlier ones
}

type judge struct {
	Rollout
	minRequests                               uint64
	failureMargin, slowMargin, maxFailureRate float64

	total       Periods
	comparisons []*comparison // in the order in which they are reported
}

// Judge returns the verdict of a requests metric: failed, successful or undecided. It ignores e.Crashes; see CrashingApplication.
func Judge(settings *model.Requests, r Rollout, e Evidence) Result {
	j := &judge{
		Rollout:        r,
		minRequests:    uint64(valueOr(settings.MinRequests, 100)),
		failureMargin:  valueOr(settings.FailureMargin, 0.01),
		slowMargin:     valueOr(settings.SlowMargin, 0.05),
		maxFailureRate: valueOr(settings.MaxFailureRate, 0.05),
	}
	for _, periods := range e.Applications {
		j.total.Add(periods)
	}
	j.addComparisons(allApplications, &j.total)
	if len(e.Applications) > 1 { // a large application must not hide a small one
		for _, name := range slices.Sorted(maps.Keys(e.Applications)) {
			j.addComparisons(name, e.Applications[name])
		}
	}

	failures := j.failures(false)
	out := Result{Reference: j.nextReference(e)}
	out.Value, out.Stable = failures.candidate().value(), failures.stable().value()
	if c := j.find((*comparison).rollsBack); c != nil {
		out.Verdict, out.Detail = model.VerdictFailed, c.String()
	} else if obstacle := cmp.Or(j.describeSilence(e), j.describeObstacle()); obstacle != "" {
		out.Verdict, out.Detail, out.NeedsAttention = model.VerdictUndecided, obstacle, true
	} else if wait := j.describeWait(e); wait != "" {
		out.Verdict, out.Detail = model.VerdictUndecided, wait
	} else {
		out.Verdict, out.Detail = model.VerdictSuccessful, failures.String()
	}
	return out
}

func valueOr[T any](setting *T, otherwise T) T {
	if setting == nil {
		return otherwise
	}
	return *setting
}

// addComparisons adds the comparisons of each symptom in both periods.
func (j *judge) addComparisons(application string, p *Periods) {
	stable, recentStable := p.AtWeight.Stable, p.LastMinute.Stable
	if j.AtFullWeight {
		stable = j.Reference[application]
	}
	if j.AtFullWeight || recentStable.requests() == 0 {
		recentStable = stable
	}
	symptoms := []symptom{failed, hanging}
	slowBucket, ok := stable.percentile95()
	if ok {
		symptoms = append(symptoms, slow)
	}
	for _, s := range symptoms {
		atWeight := comparison{judge: j, symptom: s, application: application, slowBucket: slowBucket}
		recent := atWeight
		atWeight.counts, atWeight.stableTally = &p.AtWeight, stable
		recent.counts, recent.stableTally, recent.lastMinute = &p.LastMinute, recentStable, true
		j.comparisons = append(j.comparisons, &atWeight, &recent)
	}
}

// find returns the first comparison that matches, or nil.
func (j *judge) find(matches func(*comparison) bool) *comparison {
	if at := slices.IndexFunc(j.comparisons, matches); at >= 0 {
		return j.comparisons[at]
	}
	return nil
}

// failures returns the comparison of the failed requests of all applications.
func (j *judge) failures(lastMinute bool) *comparison {
	return j.find(func(c *comparison) bool { return c.symptom == failed && c.lastMinute == lastMinute })
}

// describeSilence describes the applications that report no requests, or returns "". A candidate that blocks a process also blocks the
// requests that would show it, and in Node even the reports.
func (j *judge) describeSilence(e Evidence) string {
	silent := slices.Clone(e.Silent)
	for name, p := range e.Applications {
		if p.LastMinute == (Counts{}) && p.AtWeight.candidate().Hanging > 0 {
			silent = append(silent, name)
		}
	}
	switch {
	case len(silent) > 0:
		return fmt.Sprintf("The application %s has stopped reporting requests, so the new variant may have blocked it", slices.Min(silent))
	case j.total.LastMinute == (Counts{}) && j.TimeAtWeight >= time.Minute:
		return fmt.Sprintf("No request was reported in the last minute, and the variant %s has %d of %d requests. "+
			"Check that the application responds, has traffic, and evaluates the flag inside the middleware",
			j.Candidate, j.total.AtWeight.candidate().requests(), j.minRequests)
	}
	return ""
}

// describeObstacle describes a significant finding that allows neither a rollback nor a pass. It returns "" if there is none.
func (j *judge) describeObstacle() string {
	limit := formatPercent(j.maxFailureRate)
	if c := j.find((*comparison).isWorseForManyUsers); c != nil {
		return fmt.Sprintf("%s. That is worse, but at full weight only failures above %s roll back", c, limit)
	}
	if c := j.find((*comparison).isWorseForFewUsers); c != nil {
		return fmt.Sprintf("%s. Only a few users are affected, so the cause may be theirs", c)
	}
	recent := j.failures(true)
	if !j.AtFullWeight && recent.candidate().fraction() > j.maxFailureRate && recent.stable().clearlyExceeds(j.maxFailureRate) {
		return fmt.Sprintf("%s. Both variants fail more often than the maxFailureRate of %s", recent, limit)
	}
	if j.AtFullWeight && recent.candidate().clearlyExceeds(j.maxFailureRate) { // as after an outage at the previous weight
		return fmt.Sprintf("%s. That is not clearly worse, but above the maxFailureRate of %s", recent, limit)
	}
	return ""
}

// describeWait describes what the candidate still lacks for a pass. It returns "" if it lacks nothing.
func (j *judge) describeWait(e Evidence) string {
	atWeight, recent := j.failures(false), j.failures(true)
	if count := atWeight.candidate().all; count < j.minRequests {
		text := fmt.Sprintf("Waiting for requests with %s: %d of %d requests so far", j.Candidate, count, j.minRequests)
		if n := j.total.AtWeight.WithoutKey; n > 0 {
			text += fmt.Sprintf(", besides %d that have no %s and do not count", n, j.By)
		}
		if count > 0 {
			text += ". " + atWeight.String()
		}
		return text
	}
	doubtful := j.find(func(c *comparison) bool {
		candidate := c.candidate()
		return c.isWorse(candidate) || !c.lastMinute && candidate.all >= j.minRequests && candidate.fraction() > c.allowance()
	})
	switch {
	case doubtful != nil:
		return fmt.Sprintf("%s. That is above the allowance of %s, and a verdict needs more requests", doubtful,
			formatPercent(doubtful.allowance()))
	case recent.candidate().all == 0:
		return fmt.Sprintf("Waiting for requests with %s: there were none in the last minute", j.Candidate)
	case recent.candidate().fraction() > j.maxFailureRate:
		return fmt.Sprintf("%s. Waiting until at most %s fail", recent, formatPercent(j.maxFailureRate))
	case j.TimeAtWeight < MinTimeAtWeight:
		return fmt.Sprintf("%s. Waiting until this weight is %g s old, so that hanging requests show", atWeight, MinTimeAtWeight.Seconds())
	case e.LostServer != "":
		return fmt.Sprintf("%s. Waiting up to a minute for the clients of server %s, which does not respond", atWeight, e.LostServer)
	}
	return ""
}
