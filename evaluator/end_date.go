package evaluator

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// End dates are stored with a definition, but no evaluation reads them and no subscriber receives them. The leader removes each key at
// its time.

// NoEndDate is the value of Flag.Until and Segment.Until with which a write removes the end date of a key. It is never stored.
const NoEndDate = "none"

const maxEndDates = 1000 // per flag or segment

// IsTargetList reports whether the strings in the rule's only clause are individual targets, which can have end dates.
func (r Rule) IsTargetList() bool {
	return strings.HasPrefix(r.ID, "targets-") && len(r.If) == 1 && r.Then.Variant != "" &&
		r.If[0].Attribute == targetingKey && r.If[0].Operator == OpIn && !r.If[0].Negate
}

// parseEndDate returns a date in UTC, with the millisecond precision of the cluster's clock.
func parseEndDate(date string) (_ time.Time, ok bool) {
	at, err := time.Parse(time.RFC3339, date)
	at = at.UTC().Truncate(time.Millisecond)
	return at, err == nil && at.UnixMilli() > 0 && at.Year() <= 9999
}

// endDates writes the dates in UTC, so that two spellings of one time give the same record.
func (w *jsonWriter) endDates(dates map[string]string) {
	if len(dates) == 0 {
		return
	}
	w.openField("until", '{')
	for _, key := range slices.Sorted(maps.Keys(dates)) {
		w.comma()
		w.b = append(appendString(w.b, key), ':')
		if at, ok := parseEndDate(dates[key]); ok {
			w.b = append(at.AppendFormat(append(w.b, '"'), time.RFC3339Nano), '"')
		} else {
			w.b = appendString(w.b, dates[key])
		}
	}
	w.close('}')
}

func (c *checker) checkTargetDates(f *Flag) {
	if len(f.Until) == 0 {
		return
	}
	var targets []string
	for _, r := range f.Rules {
		if !r.IsTargetList() {
			continue
		}
		for _, v := range r.If[0].Values {
			if v.Kind() == KindString {
				targets = append(targets, v.AsString())
			}
		}
	}
	c.checkEndDates(f.Until, targets)
}

// checkEndDates requires each date to be a time, and to belong to a key in one of the lists.
func (c *checker) checkEndDates(dates map[string]string, lists ...[]string) {
	if len(dates) == 0 {
		return
	}
	unlisted := maps.Clone(dates)
	for _, list := range lists {
		for _, key := range list {
			delete(unlisted, key)
		}
	}
	root := fieldPath{}
	field, count := root.at("until"), 0
	for _, key := range slices.Sorted(maps.Keys(dates)) {
		if dates[key] == NoEndDate {
			continue
		}
		count++
		switch _, isTime := parseEndDate(dates[key]); {
		case !isTime:
			c.add(field.at(key), "until.time",
				"invalid end date %.80q: expected a time with an offset, such as 2030-05-04T12:00:00Z, or none", dates[key])
		case unlisted[key] == "":
		case c.owner == "segment":
			c.add(field.at(key), "until.key", "%.80q is in neither include nor exclude; list the key, or remove its end date", key)
		default:
			c.add(field.at(key), "until.key", "%.80q is not an individual target; list it as a string in a rule whose ID starts with "+
				"targets- and whose only clause is targetingKey in, or set its end date to none", key)
		}
	}
	if count > maxEndDates {
		c.add(field, "until.many", "at most %d keys can have an end date; divide the keys between several segments", maxEndDates)
	}
}
