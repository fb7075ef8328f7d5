package prometheus

import "regexp"

// harmlessAnnotation matches the PromQL annotations that come with a complete result. Thanos, and Prometheus up to 2.53, send those of
// level info among the warnings. Of level warning, only the listed ones are known to leave no series out.
var harmlessAnnotation = regexp.MustCompile(`^(PromQL info:|\d+ more info annotations omitted$|` +
	`PromQL warning: (quantile value should be|ratio value should be|this native histogram metric is not a ))`)

// splitWarnings separates the warnings that may mean missing data, which includes all unknown ones, from notes.
func splitWarnings(warnings []string) (partial, notes []string) {
	for _, w := range warnings {
		if harmlessAnnotation.MatchString(w) {
			notes = append(notes, w)
		} else {
			partial = append(partial, w)
		}
	}
	return partial, notes
}
