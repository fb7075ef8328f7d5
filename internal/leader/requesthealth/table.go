package requesthealth

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/format/metrictable"
)

const (
	requestsRow = "requests"
	otherRow    = "other"
	unknown     = "-"
)

// table returns the figures of the sample in which a finding was made, or else those of all applications at this weight.
func (j *judge) table(f *finding) metrictable.Table {
	c, deciding := cmp.Or(f.comparison, j.failures(false)), f.row
	if f.comparison != nil {
		deciding = c.measure.id()
	}
	candidate, stable := c.counts.Candidate.sum(), &c.baseline.Tally
	t := metrictable.Table{Caption: j.describeSample(c.sample), Candidate: j.Candidate, Stable: j.Stable}
	if j.atFullWeight() {
		t.Stable += " (previous weight)"
	}
	if note := j.describeUnchecked(); note != "" {
		t.Note = note + "."
	}
	add := func(id, label string, format func(*Tally) string) {
		if allows(j.settings, id) {
			label += " (allowed)"
		}
		t.Rows = append(t.Rows, metrictable.Row{
			ID: id, Label: label, Candidate: format(candidate), Stable: format(stable), Deciding: id == deciding,
		})
	}
	slowness := min(slow+measure(stable.percentile(95)), measures-1)
	if j.atFullWeight() { // smaller differences are not checked
		slowness = max(slowness, firstMuchSlower)
	}
	if c.measure >= slow {
		slowness = c.measure
	}
	add(requestsRow, "Requests", func(t *Tally) string { return strconv.FormatUint(t.Requests(), 10) })
	for _, m := range []measure{failed, hanging, abandoned, clientErrors, redirects, slowness} {
		add(m.id(), m.label(), m.formatRate)
	}
	add("median", "Median", func(t *Tally) string { return t.formatPercentile(50) })
	add("p95", "95th percentile", func(t *Tally) string { return t.formatPercentile(95) })
	if deciding == otherRow {
		t.Rows = append(t.Rows, metrictable.Row{
			ID: otherRow, Label: "Other failures", Candidate: formatPercent(f.others.fraction()) + " of all", Deciding: true,
		})
	}
	return t
}

func (m measure) formatRate(t *Tally) string {
	if r := m.rateOf(t); r.all > 0 {
		return formatPercent(r.fraction())
	}
	return unknown
}

// formatPercentile returns the bucket of a percentile, as in "50–100 ms".
func (t *Tally) formatPercentile(percent uint64) string {
	upper := slow + measure(t.percentile(percent))
	lower := upper - 1
	switch {
	case t.timed() == 0:
		return unknown
	case upper == slow:
		return "up to " + upper.bound()
	case upper == measures:
		return "over " + lower.bound()
	}
	_, unit, _ := strings.Cut(upper.bound(), " ")
	return strings.TrimSuffix(lower.bound(), " "+unit) + "–" + upper.bound()
}

// describeSample returns a caption such as "shop at 25 %, in the last minute".
func (j *judge) describeSample(s *sample) string {
	text := cmp.Or(s.application, listApplications(j.compared), "No requests")
	if j.Weight == 0 {
		text += " in the rings"
	} else {
		text += " at " + sentence.Percent(sentence.PercentOfWeight(int(j.Weight)))
	}
	if s.lastMinute {
		text += ", in the last minute"
	}
	return text
}

// describeUnchecked describes what a pass does not cover, or returns "".
func (j *judge) describeUnchecked() string {
	if j.judged == 0 {
		return ""
	}
	var sentences []string
	if j.failures(false).stable.all == 0 {
		sentences = append(sentences, fmt.Sprintf("Without requests with %s, only failed and hanging requests are checked", j.Stable))
	} else if candidate := j.total.AtWeight.Candidate.sum(); candidate.Untimed > candidate.WarmUp {
		sentences = append(sentences, fmt.Sprintf("Of the requests without %s, only failed and hanging ones are checked", j.By))
	}
	if unchecked := j.uncheckedApplications(); len(unchecked) > 0 {
		sentences = append(sentences, "Not checked, for lack of requests with "+j.Candidate+": "+listApplications(unchecked))
	}
	return strings.Join(sentences, ". ")
}

// uncheckedApplications returns the sorted names of the applications without a request with the candidate at this weight.
func (j *judge) uncheckedApplications() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(j.Presence)), func(name string) bool {
		p := j.Applications[name]
		return p != nil && p.AtWeight.Candidate.sum().Requests() > 0
	})
}

func listApplications(names []string) string {
	const listed = 3
	if len(names) > listed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:listed-1], ", "), len(names)-listed+1)
	}
	return strings.Join(names, ", ")
}
