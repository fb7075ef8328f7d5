package requesthealth

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/internal/format/metrictable"
)

// MinTimeAtWeight is how long a weight must have been served before it can pass. Its first hanging requests are reported by then.
const MinTimeAtWeight = hangingAfter + 10*time.Second

// AdvicePrefix starts the last sentence of a detail, if that explains how to accept the finding.
const AdvicePrefix = ". To accept that, "

// allApplications stands for the sum of all applications. No application has this name.
const allApplications = ""

// Evidence is what the servers know about the applications that evaluate the flag of a rollout.
type Evidence struct {
	Applications map[string]*Periods // the counts under the rollout's current label
	Presence     map[string]Presence // of the applications that count requests
	Crashes      []Crash

	MissingServer string // a server that does not respond, and may have the newest reports of any client
	LostServer    string // such a server whose clients may not have moved yet
}

// Rollout is the state of the rollout that is checked.
type Rollout struct {
	Flag, Candidate, Stable string
	By                      string        // the attribute that the split uses
	Weight                  model.Percent // 0 while only rings have the candidate
	TimeAtWeight            time.Duration
	IsStepDue               bool      // the rollout would advance if its metrics passed
	Reference               Reference // the last Result.Reference of this attempt; may be nil
	BeforeVersion10         bool      // see BeganBeforeVersion10
}

// BeganBeforeVersion10 reports whether a rollout keeps the symptoms of state version 9: failed, hanging and slow.
func BeganBeforeVersion10(r *model.Rollout) bool {
	return r.StartVersion < stateversion.RequestSymptoms
}

func (r *Rollout) atFullWeight() bool { return r.Weight == model.All }

// Result is the judgement of one measurement. Its values are the rates of failed requests at this weight.
type Result struct {
	model.Measurement
	Table     metrictable.Table
	Reason    Reason    // set if the verdict is undecided, and an operator should be notified
	Allow     string    // the item of the setting "allow" that would accept the finding, or ""
	Reference Reference // the stable counts to keep for 100 %; nil to keep the earlier ones

	Frozen     string // with a pass: the unchecked applications that are frozen or blocked, or ""
	Progresses bool   // the only wait is for minRequests, and requests keep arriving
}

type judge struct {
	Rollout
	Evidence
	settings       *model.Requests
	minRequests    uint64
	maxFailureRate float64

	total       Periods
	judged      uint64        // the candidate's requests that count towards minRequests
	compared    []string      // the applications whose requests have evaluated the flag at this weight, sorted
	comparisons []*comparison // in the order in which they are reported
	worst       *comparison   // the first with the most serious grade
}

// finding is a cause for which the metric fails or cannot pass yet.
type finding struct {
	text   string
	reason Reason
	allow  string

	comparison *comparison // that has decided, or nil
	row        string      // the ID of the deciding row, if no comparison has decided
	others     rate        // the failures outside the comparison, if they have decided
	progresses bool
}

// Judge returns the verdict of a requests metric: failed, successful or undecided. It ignores e.Crashes; see CrashingApplication.
func Judge(settings *model.Requests, r Rollout, e Evidence) Result {
	j := newJudge(settings, r, e)
	failures := j.failures(false)
	out := Result{Reference: j.nextReference()}
	out.Value, out.Stable = failures.candidate.value(), failures.stable.value()

	var f *finding
	out.Verdict, f = j.decide()
	out.Detail, out.Reason, out.Allow, out.Table = f.text, f.reason, f.allow, j.table(f)
	out.Progresses = f.progresses
	if out.Verdict == pass {
		out.Frozen = listApplications(
			slices.DeleteFunc(j.uncheckedApplications(), func(name string) bool { return !j.Presence[name].IsFrozen }),
		)
	}
	return out
}

// MinRequests returns how many requests with the candidate a weight needs.
func MinRequests(settings *model.Requests) uint64 { return uint64(valueOr(settings.MinRequests, 100)) }

func newJudge(settings *model.Requests, r Rollout, e Evidence) *judge {
	j := &judge{
		Rollout: r, Evidence: e, settings: settings,
		minRequests: MinRequests(settings), maxFailureRate: valueOr(settings.MaxFailureRate, 0.05),
	}
	for _, name := range slices.Sorted(maps.Keys(e.Applications)) {
		j.total.Add(e.Applications[name])
		if !e.Applications[name].AtWeight.IsEmpty() {
			j.compared = append(j.compared, name)
		}
	}
	candidate := j.total.AtWeight.Candidate.sum()
	j.judged = candidate.Requests() - candidate.WarmUp
	j.addComparisons(allApplications)
	if len(j.compared) > 1 { // a large application must not hide a small one
		for _, name := range j.compared {
			j.addComparisons(name)
		}
	}
	j.worst = slices.MinFunc(j.comparisons, func(a, b *comparison) int { return cmp.Compare(a.grade, b.grade) })
	return j
}

func (j *judge) decide() (model.Verdict, *finding) {
	if c := j.worst; grades[c.grade].verdict == rollBack {
		return rollBack, &finding{text: c.String() + c.describeFewUsers() + c.describeLog(), allow: c.measure.allowedBy(), comparison: c}
	}
	if f := j.findWait(); f != nil {
		return wait, f
	}
	return pass, &finding{text: strings.TrimSuffix(j.failures(false).String()+". "+j.describeUnchecked(), ". ")}
}

// sampleOf returns the requests of an application, or of allApplications, in one period.
func (j *judge) sampleOf(application string, lastMinute bool) *sample {
	p := &j.total
	if application != allApplications {
		p = j.Applications[application]
	}
	s := &sample{application: application, lastMinute: lastMinute, counts: &p.AtWeight}
	if lastMinute {
		s.counts = &p.LastMinute
	}
	switch {
	case j.atFullWeight():
		s.baseline = j.Reference[application]
	case s.counts.Stable.Requests() == 0:
		s.baseline, s.stableGroups = baselineOf(&p.AtWeight), &p.AtWeight.StableGroups
	default:
		s.baseline, s.stableGroups = baselineOf(s.counts), &s.counts.StableGroups
	}
	return s
}

// addComparisons adds the comparisons of each symptom in both periods.
func (j *judge) addComparisons(application string) {
	atWeight, recent := j.sampleOf(application, false), j.sampleOf(application, true)
	for _, s := range j.symptoms(&atWeight.baseline.Tally) {
		for _, in := range []*sample{atWeight, recent} {
			if c := j.compare(in, s); s.measure.isFailure() || c.stable.all > 0 {
				c.grade = gradeOf(c)
				j.comparisons = append(j.comparisons, c)
			}
		}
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
	return j.find(func(c *comparison) bool { return c.measure == failed && c.lastMinute == lastMinute })
}

// adviseSearch returns a sentence with the text that SDKs log, after a full stop; see "Log" in sdk/spec/requests.md.
func (j *judge) adviseSearch(application, kind string) string {
	return fmt.Sprintf(". Search the log of %s for `unhealthy request for flag %s: kind=%s`", application, j.Flag, kind)
}
