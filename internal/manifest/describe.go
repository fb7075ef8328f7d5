package manifest

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/valuediff"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
)

// Describe returns a readable diff between two contents, one change per line, flags first and sorted by key. Examples are "flag checkout:
// enabled false → true" and "flag checkout: rule beta: weight new 25% → 50%". Salts and ranges that to omits are not changes. With prune,
// objects missing from to are reported as deleted. Long lists of values and keys are shortened.
func Describe(from, to fsm.Content, prune bool) []string {
	return new(diffDescriber).describe(from, to, prune)
}

// DescribeWithoutKeys is like Describe, but counts targeting keys and the members of segments instead of naming them.
func DescribeWithoutKeys(from, to fsm.Content, prune bool) []string {
	return (&diffDescriber{countsKeys: true}).describe(from, to, prune)
}

func (d *diffDescriber) describe(from, to fsm.Content, prune bool) []string {
	was, is := byKey(from.Flags, flagKey), byKey(to.Flags, flagKey)
	for _, key := range sortedKeyUnion(was, is) {
		d.object = "flag " + key
		switch old, now := was[key], is[key]; {
		case old == nil:
			d.addLine("new, %s", flagSummary(now))
			d.describeNewTargeting(now)
			d.describeEndDates(nil, enddate.Of(now))
		case now != nil:
			old = old.WithRanges(nil) // fills in only the defaults of a first commit
			d.describeFlag(old, now.WithRanges(old))
		case prune:
			d.addLine("deleted")
		}
	}
	before, after := byKey(from.Segments, segmentKey), byKey(to.Segments, segmentKey)
	for _, key := range sortedKeyUnion(before, after) {
		d.object = "segment " + key
		switch old, now := before[key], after[key]; {
		case old == nil:
			d.addLine("new, %d included, %d excluded, %s", len(now.Include), len(now.Exclude), english.Plural(len(now.Rules), "rule", ""))
			d.describeSegmentContent(&evaluator.Segment{}, now)
		case now != nil:
			d.describeSegment(old, now)
		case prune:
			d.addLine("deleted")
		}
	}
	return d.lines
}

func flagKey(f *evaluator.Flag) string       { return f.Key }
func segmentKey(s *evaluator.Segment) string { return s.Key }

func byKey[T any](list []*T, key func(*T) string) map[string]*T {
	m := make(map[string]*T, len(list))
	for _, one := range list {
		m[key(one)] = one
	}
	return m
}

func sortedKeyUnion[T any](a, b map[string]*T) []string {
	var out []string
	for key := range a {
		out = append(out, key)
	}
	for key := range b {
		out = append(out, key)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// flagSummary returns text such as "boolean, enabled, 2 variants, 3 rules", or "config 30" for a config.
func flagSummary(f *evaluator.Flag) string {
	if f.Kind == evaluator.KindConfig {
		return "config " + formatValue(f.Value)
	}
	state := "disabled"
	if f.Enabled {
		state = "enabled"
	}
	return fmt.Sprintf(
		"%s, %s, %s, %s",
		f.Type,
		state,
		english.Plural(len(f.Variants), "variant", ""),
		english.Plural(len(f.Rules), "rule", ""),
	)
}

// diffDescriber collects diff lines. Each starts with the name of the object being compared.
type diffDescriber struct {
	object string
	lines  []string

	countsKeys bool
}

func (d *diffDescriber) addLine(format string, args ...any) {
	d.lines = append(d.lines, d.object+": "+fmt.Sprintf(format, args...))
}

// addChange adds a line with a field's old and new values if they differ.
func (d *diffDescriber) addChange(field, old, now string) {
	if old != now {
		d.addLine("%s %s → %s", field, orNone(old), orNone(now))
	}
}

func orNone(s string) string {
	if s == "" {
		return "(none)"
	}
	return s
}

// describeFlag compares two flags field by field. A difference in any other field is reported as "changed".
func (d *diffDescriber) describeFlag(old, now *evaluator.Flag) {
	if slices.Equal(old.Canonical(), now.Canonical()) {
		return
	}
	before := len(d.lines)
	d.addChange("kind", string(old.Kind), string(now.Kind))
	d.addChange("type", string(old.Type), string(now.Type))
	d.addChange("enabled", strconv.FormatBool(old.Enabled), strconv.FormatBool(now.Enabled))
	d.addChange("archived", strconv.FormatBool(old.Archived), strconv.FormatBool(now.Archived))
	d.addChange("client visible", strconv.FormatBool(old.ClientVisible), strconv.FormatBool(now.ClientVisible))
	d.describeValue("value", old.Value, now.Value)
	d.describeVariants(old.Variants, now.Variants)
	d.addChange("off variant", old.Off, now.Off)
	d.describePrerequisites(old.Prerequisites, now.Prerequisites)
	d.describeRules(old.Rules, now.Rules)
	d.describeEndDates(old.Until, enddate.Of(now))
	d.describeServe("default", old.Default, now.Default)
	d.descriptiveFields(old, now)
	if len(d.lines) == before {
		d.addLine("changed")
	}
}

func (d *diffDescriber) descriptiveFields(old, now *evaluator.Flag) {
	d.addChange("name", old.Name, now.Name)
	d.addChange("owner", old.Owner, now.Owner)
	d.addChange("tags", strings.Join(old.Tags, ","), strings.Join(now.Tags, ","))
	d.addChange("temporary", strconv.FormatBool(old.Temporary), strconv.FormatBool(now.Temporary))
	d.addChange("expires", old.Expires, now.Expires)
	if old.Description != now.Description {
		d.addLine("description changed")
	}
	if !maps.Equal(old.Annotations, now.Annotations) {
		d.addLine("annotations changed")
	}
	d.describeSchema("schema", old.Schema, now.Schema)
	if !sameMetadata(old.Metadata, now.Metadata) {
		d.addLine("metadata changed")
	}
}

// describeSchema describes each keyword that differs between two JSON Schemas, by its path.
func (d *diffDescriber) describeSchema(path string, old, now *evaluator.Value) {
	if old == nil || now == nil || old.Kind() != evaluator.KindObject || now.Kind() != evaluator.KindObject {
		d.describeValue(path, old, now)
		return
	}
	for _, m := range old.Fields() {
		if other, ok := now.Field(m.Name); ok {
			d.describeSchema(path+"/"+m.Name, &m.Value, &other)
		} else {
			d.describeSchema(path+"/"+m.Name, &m.Value, nil)
		}
	}
	for _, m := range now.Fields() {
		if _, ok := old.Field(m.Name); !ok {
			d.describeSchema(path+"/"+m.Name, nil, &m.Value)
		}
	}
}

func sameMetadata(a, b map[string]evaluator.Value) bool {
	if len(a) != len(b) {
		return false
	}
	for key, v := range a {
		if w, ok := b[key]; !ok || !v.Equal(w) {
			return false
		}
	}
	return true
}

// formatValue returns a value as JSON, truncated if it is long.
func formatValue(v *evaluator.Value) string {
	if v == nil {
		return ""
	}
	text := string(v.AppendJSON(nil))
	if len(text) > 60 {
		text = strings.ToValidUTF8(text[:57], "") + "..."
	}
	return text
}

// describeValue adds a line for each field that differs between two values.
func (d *diffDescriber) describeValue(name string, old, now *evaluator.Value) {
	for _, field := range valuediff.Fields(old, now) {
		was, is := field.Excerpts()
		d.addChange(strings.TrimSuffix(name+" "+field.Path, " "), was, is)
	}
}

func (d *diffDescriber) describeVariants(old, now []evaluator.Variant) {
	values := map[string]*evaluator.Value{}
	for _, v := range old {
		values[v.Key] = v.Value
	}
	wholeText := func(v *evaluator.Value) string {
		if v == nil {
			return "without value"
		}
		return string(v.AppendJSON(nil))
	}
	for _, v := range now {
		switch was, existed := values[v.Key]; {
		case !existed:
			d.addLine("variant %s added, %s", v.Key, wholeText(v.Value))
		case was == nil || v.Value == nil:
			d.addChange("variant "+v.Key, wholeText(was), wholeText(v.Value))
		default:
			d.describeValue("variant "+v.Key, was, v.Value)
		}
		delete(values, v.Key)
	}
	for _, v := range old {
		if _, gone := values[v.Key]; gone {
			d.addLine("variant %s removed", v.Key)
		}
	}
}

func (d *diffDescriber) describePrerequisites(old, now []evaluator.Prerequisite) {
	words := func(list []evaluator.Prerequisite) string {
		var out []string
		for _, p := range list {
			out = append(out, p.Flag+"="+strings.Join(p.Variants, "|"))
		}
		return strings.Join(out, ", ")
	}
	d.addChange("prerequisites", words(old), words(now))
}

func (d *diffDescriber) describeSegment(old, now *evaluator.Segment) {
	if slices.Equal(old.Canonical(), now.Canonical()) {
		return
	}
	before := len(d.lines)
	d.addChange("by", old.By, now.By)
	d.describeSegmentContent(old, now)
	d.addChange("name", old.Name, now.Name)
	d.addChange("owner", old.Owner, now.Owner)
	if old.Description != now.Description {
		d.addLine("description changed")
	}
	if !maps.Equal(old.Annotations, now.Annotations) {
		d.addLine("annotations changed")
	}
	if len(d.lines) == before {
		d.addLine("changed")
	}
}
