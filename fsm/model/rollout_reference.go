package model

import "slices"

// MaxReference is the maximum size of MetricMeasured.Reference in bytes.
const MaxReference = 4 << 10

// MetricReference is what the leader remembers about a metric, such as the last result of the stable variant. The state machine does not
// interpret Value, and events and the rollout log do not contain it.
type MetricReference struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// Reference returns the newest MetricMeasured.Reference of the named metric in the current attempt, or "" if there is none.
func (r *Rollout) Reference(metric string) string {
	if at := r.referenceIndex(metric); at >= 0 {
		return r.References[at].Value
	}
	return ""
}

func (r *Rollout) referenceIndex(metric string) int {
	return slices.IndexFunc(r.References, func(x MetricReference) bool { return x.Name == metric })
}

// setReference stores a value that is not empty. It copies the list, because earlier versions of the rollout share it.
func (r *Rollout) setReference(metric, value string) {
	if value == "" {
		return
	}
	r.References = slices.Clone(r.References)
	if at := r.referenceIndex(metric); at >= 0 {
		r.References[at].Value = value
	} else {
		r.References = append(r.References, MetricReference{Name: metric, Value: value})
	}
}
