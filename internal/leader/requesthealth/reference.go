package requesthealth

import (
	"cmp"
	"encoding/json"
	"maps"
	"math"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
)

// Reference holds the stable variant's counts at the last weight below 100 %, for each application and for allApplications.
type Reference map[string]baseline

// baseline is what the candidate is compared with. It has spreads instead of groups, because a stored reference is limited in size.
type baseline struct {
	Tally
	Spreads []float64 `json:"spreads,omitempty"` // by measure; a missing spread is 1
}

// baselineOf returns the stable variant's requests.
func baselineOf(c *Counts) baseline {
	b := baseline{Tally: c.Stable, Spreads: make([]float64, measures)}
	for m := range measures {
		rates := m.ratesOf(&c.StableGroups)
		b.Spreads[m] = math.Round(10*rates.spread()) / 10
	}
	return b
}

func (b *baseline) spread(m measure) float64 {
	if int(m) >= len(b.Spreads) {
		return 1
	}
	return b.Spreads[m]
}

// nextReference returns the stable counts of this weight, or nil if those of an earlier weight are the better reference. They include the
// requests without a key, which get the candidate at 100 %.
func (j *judge) nextReference() Reference {
	stable, earlier := j.total.AtWeight.Stable, j.Reference[allApplications]
	if j.atFullWeight() || stable.Requests() == 0 || stable.Requests() < min(j.minRequests, earlier.Requests()) {
		return nil
	}
	next := Reference{}
	add := func(name string, c *Counts) {
		b := baselineOf(c)
		b.Add(&c.StableKeyless)
		next[name] = b
	}
	add(allApplications, &j.total.AtWeight)
	for _, name := range j.compared {
		add(name, &j.Applications[name].AtWeight)
	}
	return next
}

// Encode returns the reference for model.MetricMeasured.Reference. If it is too large, it leaves out the applications with the most
// requests, which the sum represents best.
func (r Reference) Encode() string {
	if r == nil {
		return ""
	}
	kept := Reference{allApplications: r[allApplications]}
	size := len(model.MustEncode(kept))
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(r)), func(name string) bool { return name == allApplications })
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(new(r[a]).Requests(), new(r[b]).Requests()) })
	for _, name := range names {
		size += len(model.MustEncode(Reference{name: r[name]}))
		if size > model.MaxReference {
			break
		}
		kept[name] = r[name]
	}
	return string(model.MustEncode(kept))
}

// DecodeReference is the inverse of Encode. It returns nil for any other text: references are stored by the name of their metric, and
// another analysis of the plan may give that name to a metric of another kind.
func DecodeReference(text string) Reference {
	var r Reference
	if json.Unmarshal([]byte(text), &r) != nil {
		return nil
	}
	return r
}
