package goff

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// date is a time in one of the YAML or TOML formats. Without an offset it is UTC.
type date struct{ time.Time }

func (d *date) UnmarshalJSON(data []byte) (err error) {
	text := strings.ToUpper(strings.Replace(strings.Trim(string(data), `"`), " ", "T", 1))
	for _, layout := range []string{"2006-1-2T15:4:5Z07:00", "2006-1-2T15:4:5", "2006-1-2"} {
		d.Time, err = time.Parse(layout, text)
		if err == nil || text == "NULL" {
			return nil
		}
	}
	return fmt.Errorf("invalid time %.40s: expected a format such as 2026-12-31T09:00:00Z", data)
}

// applyDueSteps merges the scheduled steps that are due, oldest first. A step without a date is never due.
func (t *translator) applyDueSteps() {
	steps := slices.DeleteFunc(slices.Clone(t.source.ScheduledRollout), func(step flag) bool { return step.Date.IsZero() })
	slices.SortStableFunc(steps, func(x, y flag) int { return x.Date.Compare(y.Date.Time) })
	for _, step := range steps {
		if step.Date.After(t.builder.Now) {
			t.Differs("its scheduled step at %s is not imported; import again then, or add a schedule", step.Date.Format(time.RFC3339))
		} else {
			t.source.merge(step)
		}
	}
}

// merge applies a scheduled step. Rules are matched by name, and new rules are appended.
func (f *flag) merge(step flag) {
	f.Disable = cmp.Or(step.Disable, f.Disable)
	f.Experimentation.Start = cmp.Or(step.Experimentation.Start, f.Experimentation.Start)
	f.Experimentation.End = cmp.Or(step.Experimentation.End, f.Experimentation.End)
	f.Variations = mergeMaps(f.Variations, step.Variations)
	if f.DefaultRule != nil && step.DefaultRule != nil {
		f.DefaultRule.merge(*step.DefaultRule)
	}
	for _, r := range step.Targeting {
		if at := slices.IndexFunc(f.Targeting, func(old rule) bool { return old.Name == r.Name }); at >= 0 && r.Name != "" {
			f.Targeting[at].merge(r)
		} else {
			f.Targeting = append(f.Targeting, r)
		}
	}
}

func (r *rule) merge(step rule) {
	r.Query, r.Disable = cmp.Or(step.Query, r.Query), cmp.Or(step.Disable, r.Disable)
	if change := step.ProgressiveRollout; change != nil {
		old := cmp.Or(r.ProgressiveRollout, &progression{})
		r.ProgressiveRollout = &progression{old.Initial.with(change.Initial), old.End.with(change.End)}
	}
	if step.Variation != nil {
		r.Variation = step.Variation
	}
	r.Percentage = mergeMaps(r.Percentage, step.Percentage)
	// a negative percentage removes the variation
	maps.DeleteFunc(r.Percentage, func(_ string, percent float64) bool { return percent < 0 })
}

func (r rampPoint) with(step rampPoint) rampPoint {
	if step.Variation != nil {
		r.Variation = step.Variation
	}
	r.Percentage, r.Date = cmp.Or(step.Percentage, r.Percentage), cmp.Or(step.Date, r.Date)
	return r
}

func mergeMaps[V any](old, changes map[string]V) map[string]V {
	all := map[string]V{}
	maps.Copy(all, old)
	maps.Copy(all, changes)
	return all
}
