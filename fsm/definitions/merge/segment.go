package merge

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
)

// KeyPath returns the path of a key's place in the lists of a segment.
func KeyPath(key string) string { return "keys/" + escape(key) }

// Segment is Flag for a segment. Its rules have no IDs, so together they are one part, unless only the values of their "in" clauses
// differ.
func Segment(edit Edit[evaluator.Segment], writes []Write[evaluator.Segment]) (*evaluator.Segment, []Conflict) {
	edit, writes = prepareEndDates(edit, writes, KeyPath)
	all := edit.definitions(writes)
	own, stored := all[0], all[len(all)-1]
	isRekeyed, isReshaped := segmentLayout(all)
	isCommon := commonKeys(all)
	c := compare(edit, writes, func(s *evaluator.Segment) parts { return divideSegment(s, isRekeyed, isReshaped, isCommon) })
	merged := mergeFields(c, own, stored)
	if !isReshaped {
		merged.Rules = slices.Clone(stored.Rules)
		for i, r := range stored.Rules {
			merged.Rules[i].If = mergeValues(c, RulePath(strconv.Itoa(i)), "rule "+strconv.Itoa(i+1), own.Rules[i].If, r.If)
		}
	}
	merged.Annotations = mergeMap(c, "annotations", own.Annotations, stored.Annotations)
	if isRekeyed {
		lists := pick(c, "keys", own, stored)
		merged.By, merged.Include, merged.Exclude = lists.By, lists.Include, lists.Exclude
	} else {
		merged.Include = mergeSet(c, own.Include, stored.Include, KeyPath)
		merged.Exclude = mergeSet(c, own.Exclude, stored.Exclude, KeyPath)
	}
	merged = mergeEndDates(c, enddate.Of(merged), enddate.Of(own), enddate.Of(stored)).Segment
	return merged, c.sortedConflicts()
}

// commonKeys returns a function that reports whether every version includes a key, and none excludes it. Such a key needs no part, which
// saves most of the work for a long list.
func commonKeys(all []*evaluator.Segment) func(string) bool {
	versions := make(map[string]int, len(all[0].Include))
	for i, s := range all {
		for _, key := range s.Include {
			if versions[key] == i {
				versions[key]++
			}
		}
	}
	for _, s := range all {
		for _, key := range s.Exclude {
			delete(versions, key)
		}
	}
	return func(key string) bool { return versions[key] == len(all) }
}

// segmentLayout reports whether the versions of a segment differ so much that its keys, or its rules, are one part.
func segmentLayout(all []*evaluator.Segment) (isRekeyed, isReshaped bool) {
	own := all[0]
	// Keys of different attributes must not end up in one list.
	isRekeyed = slices.ContainsFunc(all, func(s *evaluator.Segment) bool { return keyAttribute(s) != keyAttribute(own) })
	shapes := ruleShapes(own)
	isReshaped = len(setOf(shapes)) < len(shapes) || // rules of one shape may have changed places
		slices.ContainsFunc(all, func(s *evaluator.Segment) bool { return !slices.Equal(ruleShapes(s), shapes) })
	return isRekeyed, isReshaped
}

func ruleShapes(s *evaluator.Segment) (shapes []string) {
	for _, r := range s.Rules {
		shapes = append(shapes, shapeJSON(r.If))
	}
	return shapes
}

func keyAttribute(s *evaluator.Segment) string {
	if s.By == "" {
		return TargetAttribute
	}
	return s.By
}

func divideSegment(s *evaluator.Segment, isRekeyed, isReshaped bool, isCommon func(key string) bool) parts {
	rest := *s
	rest.By, rest.Include, rest.Exclude, rest.Rules, rest.Until = "", nil, nil, nil, nil
	all := fieldParts(rest.Canonical())
	divideEndDates(all, s.Until)
	if !isReshaped {
		for i, r := range s.Rules {
			divideValues(all, RulePath(strconv.Itoa(i)), "rule "+strconv.Itoa(i+1), r.If)
		}
	} else if len(s.Rules) > 0 {
		var rules []string
		for _, r := range s.Rules {
			rules = append(rules, `{"if":`+conditionsJSON(r.If)+"}")
		}
		all["rules"] = part{value: "[" + strings.Join(rules, ",") + "]", label: "the list of rules"}
	}
	if isRekeyed {
		lists := evaluator.Segment{Key: s.Key, By: keyAttribute(s), Include: sortedKeys(s.Include), Exclude: sortedKeys(s.Exclude)}
		all["keys"] = part{value: string(lists.Canonical()), label: "the list of keys"}
		return all
	}
	for _, key := range s.Include {
		if !isCommon(key) {
			all[KeyPath(key)] = part{value: `"included"`, label: fmt.Sprintf("the key %q", key), isStep: true}
		}
	}
	for _, key := range s.Exclude {
		value := `"excluded"`
		if other := all[KeyPath(key)].value; other != "" && other != value {
			value = `"included and excluded"`
		}
		all[KeyPath(key)] = part{value: value, label: fmt.Sprintf("the key %q", key), isStep: true}
	}
	return all
}
