package cloudbees

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/manifest"
)

// value is what a branch serves: nothing, one value, a percentage split, or a schedule of levels.
//
//	value: blue
//	value: [{percentage: 20, option: blue}, {percentage: 80, option: red}]
//	value: [{from: 2026-01-01, percentage: 10}, {from: 2026-02-01, percentage: 100}]
type value struct {
	kind         valueKind
	single       scalar
	splitEntries []splitEntry // one entry per option
	remainder    int          // the unallocated remainder, in thousandths of a percent
	levels       []scheduleLevel
	option       scalar // the value that the levels serve
	hasErrors    bool   // an entry is invalid, so the sum is not checked
	at           position
}

type valueKind uint8

const (
	noValue valueKind = iota // the default in code, or false for a boolean flag
	oneValue
	splitValue
	levelValue // percentages that change over time
)

type splitEntry struct {
	percentage int // thousandths of a percent
	option     scalar
	at         position
}

type scheduleLevel struct {
	from       time.Time
	percentage int
}

const hundredPercent = 100_000 // 100 %, in thousandths of a percent

func (d *document) parseValue(n node) value {
	v := value{at: n.at}
	switch {
	case n.isMissing():
	case n.kind == scalarNode:
		v.kind, v.single = oneValue, n.scalar
	case n.kind == mappingNode:
		d.reject(n.at, "shape", "value is a mapping (write one value, or a list of percentages)")
	case len(n.items) == 0:
		d.warn(n.at, "value-empty", "value is an empty list and is read as absent")
	default:
		errors := d.errors
		d.parseList(&v, n)
		v.hasErrors = d.errors > errors
	}
	return v
}

// parseList parses a split, or a schedule if any entry has a time. The first level may omit the time and then applies immediately. A
// level's option defaults to true.
func (d *document) parseList(v *value, n node) {
	timed := slices.ContainsFunc(n.items, func(item node) bool { return !item.get("from").isMissing() })
	for i, item := range n.items {
		if !d.requireMapping(item, "a share") {
			return
		}
		d.checkKeys(item, manifest.SeverityError, "percentage", "option", "from")
		from := item.get("from")
		if timed && i > 0 && from.isMissing() {
			d.reject(item.at, "schedule-mixed", "a list is either a split or a schedule (give every entry after the first a from, or none)")
			return
		}
		percentage, option := d.parsePercentage(item.get("percentage")), item.get("option")
		if timed && option.kind == absentNode {
			option.kind, option.scalar = scalarNode, scalar{kind: boolScalar, text: "true"}
		}
		if option.isMissing() || option.kind != scalarNode {
			d.reject(option.at, "option-missing", "a percentage without a value (add option)")
			continue
		}
		if timed {
			d.parseLevel(v, n, from, percentage, option, i)
		} else {
			d.parseSplitEntry(v, percentage, option)
		}
	}
	v.kind = splitValue
	if timed {
		v.kind = levelValue
	}
}

// parsePercentage parses a percentage into thousandths of a percent. The default is 100 %.
func (d *document) parsePercentage(n node) int {
	if n.kind == absentNode {
		return hundredPercent
	}
	s := n.scalar
	if s.kind == textScalar {
		s = plainScalar(s.text)
	}
	if n.kind != scalarNode || s.kind != numberScalar || math.IsInf(s.number, 0) || math.IsNaN(s.number) {
		d.reject(n.at, "percentage", "%q is not a number (write 0 to 100)", s.text)
		return 0
	}
	if s.number < 0 || s.number > 100 {
		d.reject(n.at, "percentage", "%s is not between 0 and 100", s.text)
		return 0
	}
	return int(math.Round(s.number * 1000))
}

// parseSplitEntry adds one entry to a split. The percentages of a repeated value are summed.
func (d *document) parseSplitEntry(v *value, percentage int, option node) {
	for i, have := range v.splitEntries {
		if sameScalar(have.option, option.scalar) {
			d.warn(option.at, "option-repeated", "%q is listed twice: its percentages are added", option.scalar.text)
			v.splitEntries[i].percentage += percentage
			return
		}
	}
	v.splitEntries = append(v.splitEntries, splitEntry{percentage: percentage, option: option.scalar, at: option.at})
}

// sameScalar reports whether two scalars are equal, treating True and true alike.
func sameScalar(a, b scalar) bool {
	if a.kind == boolScalar && b.kind == boolScalar {
		return a.isTrue() == b.isTrue()
	}
	return a.kind == b.kind && a.text == b.text
}

// unixEpoch is the start of a level without a time, since a schedule needs a time for each level.
var unixEpoch = time.UnixMilli(0).UTC()

// parseLevel adds one level. All levels of a schedule must have the same value and ascending times.
func (d *document) parseLevel(v *value, n, from node, percentage int, option node, i int) {
	if i > 0 && !sameScalar(option.scalar, v.option) {
		d.reject(option.at, "schedule-mixed", "all steps of a schedule must have the same option")
	}
	v.option = option.scalar
	at, ok := parseDate(from.scalar)
	if from.isMissing() {
		at = unixEpoch
	} else if from.kind != scalarNode || !ok {
		d.reject(from.at, "schedule-date", "%q is not a date (write 2026-12-31T00:00:00Z)", from.scalar.text)
		return
	}
	if len(v.levels) > 0 && !at.After(v.levels[len(v.levels)-1].from) {
		d.reject(n.at, "schedule-order", "the dates of a schedule must be in ascending order")
	}
	v.levels = append(v.levels, scheduleLevel{from: at, percentage: percentage})
}

// parseDate parses a CloudBees date: RFC 3339, a day, or Unix milliseconds. It also accepts common variations: a space for the T, no
// seconds, or no colon in the offset.
func parseDate(s scalar) (time.Time, bool) {
	if s.kind == numberScalar {
		if s.number != math.Trunc(s.number) || math.Abs(s.number) > 1<<53-1 {
			return time.Time{}, false
		}
		return time.UnixMilli(int64(s.number)).UTC(), true
	}
	layouts := []string{time.RFC3339, time.DateOnly, "2006-01-02 15:04:05Z07:00", "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05Z0700"}
	for _, layout := range layouts {
		if t, err := time.Parse(layout, strings.TrimSpace(s.text)); err == nil {
			return t.UTC(), true
		}
	}
	return time.Time{}, false
}

func (v *value) options() []scalar {
	switch v.kind {
	case oneValue:
		return []scalar{v.single}
	case splitValue:
		var out []scalar
		for _, s := range v.splitEntries {
			out = append(out, s.option)
		}
		return out
	case levelValue:
		return []scalar{v.option}
	}
	return nil
}

// formatPercent formats thousandths of a percent: 12500 becomes 12.5.
func formatPercent(thousandths int) string {
	return sentence.PercentNumber(sentence.PercentOfWeight(thousandths))
}
