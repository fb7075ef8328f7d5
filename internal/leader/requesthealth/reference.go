package requesthealth

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
)

// Reference holds the stable variant's counts at the last weight below 100 %, for each application and for allApplications.
type Reference map[string]Tally

// nextReference returns the stable counts of this weight, or nil if those of an earlier weight are the better reference.
func (j *judge) nextReference(e Evidence) Reference {
	stable, earlier := j.total.AtWeight.Stable, j.Reference[allApplications]
	if j.AtFullWeight || stable.requests() == 0 || stable.requests() < min(j.minRequests, earlier.requests()) {
		return nil
	}
	next := Reference{allApplications: stable}
	for name, periods := range e.Applications {
		next[name] = periods.AtWeight.Stable
	}
	return next
}

// Encode returns the reference for model.MetricMeasured.Reference. If it is too large, it leaves out the applications with the most
// requests, which the sum represents best.
func (r Reference) Encode() string {
	if r == nil {
		return ""
	}
	kept := maps.Clone(r)
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(r)), func(name string) bool { return name == allApplications })
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(new(r[b]).requests(), new(r[a]).requests()) })
	for ; ; names = names[1:] {
		if text := model.MustEncode(kept); len(text) <= model.MaxReference {
			return string(text)
		}
		delete(kept, names[0])
	}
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
