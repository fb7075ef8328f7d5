package evaluator

import (
	"strings"
)

// describeMembership returns why the context is in one of the segments, or else why it is in none of them.
func (ev *evaluation) describeMembership(segments []Value) string {
	var reasons []string
	for _, key := range segments {
		s, _, ok := ev.snapshot.Segment(key.text)
		if !ok {
			continue // the diagnosis names it
		}
		again := evaluation{snapshot: ev.snapshot, context: ev.context, key: ev.key}
		isMember := again.inSegment(s, 0, 0)
		reason := ev.membershipReason(s, isMember)
		if isMember {
			return reason
		}
		reasons = append(reasons, reason)
	}
	if len(reasons) > maxExplainedValues {
		reasons = append(reasons[:maxExplainedValues], "the other segments do not match either")
	}
	return strings.Join(reasons, "; ")
}

// membershipReason names the list or the rules that decided a membership, and the attribute that the lists hold.
func (ev *evaluation) membershipReason(s *CompiledSegment, isMember bool) string {
	var buf [numberBufferSize]byte
	attribute := strings.Join(append([]string{s.by.name}, s.by.steps...), "/")
	key, hasKey := keyText(ev.find(s.by), &buf)
	compared := attribute + " " + truncatedJSON(String(key))
	orRules := ""
	if len(s.rules) > 0 {
		orRules = ", and none of its rules matches"
	}
	switch {
	case hasKey && s.includes(key):
		return compared + " is included in segment " + s.key
	case hasKey && s.exclude.has(key):
		return compared + " is excluded from segment " + s.key
	case isMember:
		return "a rule of segment " + s.key + " matches"
	case s.Included() == 0 && len(s.rules) > 0:
		return "no rule of segment " + s.key + " matches"
	case !hasKey:
		return "segment " + s.key + " compares " + attribute + ", for which the context has no usable value" + orRules
	}
	return compared + " is not listed in segment " + s.key + orRules
}
