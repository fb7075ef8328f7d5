package unleash

import (
	"cmp"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/bridge"
)

func allOf(clauses []evaluator.Clause) evaluator.Clause {
	return evaluator.Clause{Operator: evaluator.OpAll, Clauses: clauses}
}

// clause returns the audience for which c evaluates to want. Unleash can invert only single constraints, so negation is pushed down to
// them.
func (t *translator) clause(c evaluator.Clause, want bool) audience {
	if !t.Charge(1 + len(c.Values)) {
		return nil
	}
	hit, missing := want != c.Negate, want == c.IfMissing
	var parts []audience
	switch {
	case c.Operator == evaluator.OpShare:
		return t.share(c, t.field(c.Attribute), hit && !missing)
	case isDefaultStickiness(c):
		return t.share(c.Clauses[0], "default", hit)
	case c.Operator == evaluator.OpAll, c.Operator == evaluator.OpAny:
		for _, inner := range c.Clauses {
			parts = append(parts, t.clause(inner, hit))
		}
		return t.join(c.Operator == evaluator.OpAll == hit, parts...)
	case c.Operator == evaluator.OpSegment:
		for _, v := range c.Values {
			members, err := bridge.Members(t.Snapshot, v.AsString())
			if err != nil {
				t.Reject("%v", err)
			}
			parts = append(parts, t.clause(members, hit))
		}
		return t.join(!hit, parts...)
	case c.Operator == evaluator.OpPrerequisite:
		return t.dependency(c.Attribute, func(variant string) bool {
			return slices.ContainsFunc(c.Values, evaluator.String(variant).Equal) == hit
		}, missing)
	case c.Attribute == "hostname" && c.Operator == evaluator.OpIn && c.IgnoreCase && hit && !missing:
		return audience{{Name: "applicationHostname", Parameters: parameters{HostNames: strings.Join(t.stringValues(c), ",")}}}
	}
	fits, usable := t.constraints(c)
	if usable == nil || hit != missing { // a constraint is false for a missing attribute, or true if it is inverted
		return anyOf(hit, fits)
	}
	return t.join(!hit, anyOf(hit, fits), anyOf(!hit, usable))
}

// field returns an attribute's name in the Unleash context.
func (t *translator) field(attribute string) string {
	switch {
	case attribute == "", attribute == bridge.TargetingKey:
		return "userId"
	case attribute[0] == '/':
		t.Reject("Unleash's context has no nested attributes such as %s", attribute)
	}
	return attribute
}

var operators = map[string]string{
	evaluator.OpStartsWith: "STR_STARTS_WITH", evaluator.OpEndsWith: "STR_ENDS_WITH", evaluator.OpContains: "STR_CONTAINS",
	evaluator.OpLess: "NUM_LT", evaluator.OpLessEqual: "NUM_LTE", evaluator.OpGreater: "NUM_GT", evaluator.OpGreaterEqual: "NUM_GTE",
	evaluator.OpSemverEqual: "SEMVER_EQ", evaluator.OpSemverLess: "SEMVER_LT", evaluator.OpSemverLTE: "SEMVER_LTE",
	evaluator.OpSemverMore: "SEMVER_GT", evaluator.OpSemverGTE: "SEMVER_GTE",
	evaluator.OpBefore: "DATE_BEFORE", evaluator.OpAfter: "DATE_AFTER",
}

// constraints translates a comparison. Some constraint in fits matches if a clause value does, and some constraint in usable matches if the
// attribute can be compared. usable is nil if it always can. All Unleash attributes are strings.
func (t *translator) constraints(c evaluator.Clause) (fits, usable []constraint) {
	field, operator := t.field(c.Attribute), operators[c.Operator]
	each := func(operator string, values ...string) (all []constraint) {
		for _, v := range values {
			all = append(all, constraint{ContextName: field, Operator: operator, Value: v, CaseInsensitive: c.IgnoreCase})
		}
		return all
	}
	list := func(operator string, values ...string) []constraint {
		if len(values) == 0 {
			return nil
		}
		return []constraint{{ContextName: field, Operator: operator, Values: values, CaseInsensitive: c.IgnoreCase}}
	}
	exists := each("REGEX", "^")
	switch family, _, _ := strings.Cut(operator, "_"); {
	case c.Operator == evaluator.OpExists:
		return exists, nil
	case c.As == evaluator.AsNumber && c.Operator != evaluator.OpModulo:
		return each(cmp.Or(operator, "NUM_EQ"), t.stringValues(c)...), append(each("NUM_LT", "0"), each("NUM_GTE", "0")...)
	case c.As == evaluator.AsFullVersion:
		return each(operator, t.stringValues(c)...), each("SEMVER_GTE", "0.0.0-0")
	case family == "NUM", family == "SEMVER", c.As != "":
		t.Reject("Unleash compares numbers only if the clause has 'as: number', and versions only with 'as: full-version'")
	case c.Operator == evaluator.OpIn && c.IgnoreCase:
		t.Reject("Unleash cannot ignore case with the operator 'in'")
	case c.Operator == evaluator.OpIn, family == "STR":
		return list(cmp.Or(operator, "IN"), t.stringValues(c)...), exists
	case c.Operator == evaluator.OpMatches:
		return each("REGEX", t.stringValues(c)...), exists
	case c.Operator == evaluator.OpCIDR:
		return list("IN_CIDR", t.stringValues(c)...), list("IN_CIDR", "0.0.0.0/0", "::/0")
	case family == "DATE" && field == bridge.CurrentTime:
		return each(operator, t.stringValues(c)...), nil
	default:
		t.Reject("Unleash has no operator %s for %s", c.Operator, field)
	}
	return nil, nil
}

// stringValues returns a clause's values as strings. It rejects values that any Unleash SDK would interpret differently from hoist.
func (t *translator) stringValues(c evaluator.Clause) (all []string) {
	for _, v := range c.Values {
		text := bridge.Text(v)
		switch {
		case c.As == evaluator.AsNumber:
			text = strconv.FormatFloat(v.AsNumber(), 'f', -1, 64)
		case c.As == evaluator.AsFullVersion:
			if core := text[:strings.IndexAny(text+"+", "-+")]; strings.Count(core, ".") < 2 {
				text = core + strings.Repeat(".0", 2-strings.Count(core, ".")) + text[len(core):]
			}
		case c.Operator == evaluator.OpBefore, c.Operator == evaluator.OpAfter:
			moment, err := time.Parse(time.RFC3339, text)
			if err != nil || moment.Nanosecond()%1e6 != 0 {
				t.Reject("Unleash needs the time %s in RFC 3339, with milliseconds at most", text)
			}
			text = moment.UTC().Format("2006-01-02T15:04:05.000Z")
		case v.Kind() != evaluator.KindString && !c.Coerce:
			t.Reject("Unleash compares %s as a string; add coerce: true", text)
		case text == "", text != strings.TrimSpace(text) && c.Operator != evaluator.OpMatches:
			t.Reject("Unleash's SDKs disagree about the value %q", text)
		}
		all = append(all, text)
	}
	return all
}

// isDefaultStickiness reports whether c is a percentage of targeting keys combined with the same percentage of sessions for users without a
// key.
func isDefaultStickiness(c evaluator.Clause) bool {
	if c.Operator != evaluator.OpAny || len(c.Clauses) != 2 {
		return false
	}
	user, session := c.Clauses[0], c.Clauses[0]
	session.Attribute, session.Scalar = "sessionId", true
	keyless := evaluator.Clause{
		Attribute: bridge.TargetingKey,
		Operator:  evaluator.OpIn,
		Values:    []evaluator.Value{evaluator.String("")},
		IfMissing: true,
	}
	return user.Operator == evaluator.OpShare && user.Attribute == bridge.TargetingKey && !user.Negate && !user.IfMissing &&
		c.Clauses[1].Equal(allOf([]evaluator.Clause{keyless, session}))
}

// share translates the operator `share`. plain must be true, meaning that exactly the users inside the range should match.
func (t *translator) share(c evaluator.Clause, stickiness string, plain bool) (a audience) {
	for _, v := range c.Values {
		from, to := bridge.Share(v)
		if a = append(a, t.rollout(c.Hash, c.Salt, stickiness, to)); from > 0 {
			plain = false
		}
	}
	if !plain {
		t.Reject(onlyFirstShare)
	}
	return a
}

const onlyFirstShare = "Unleash can only enable a percentage range that begins at 0 %%"

// rollout returns a strategy that matches the hashes below end.
func (t *translator) rollout(hash, salt, stickiness string, end uint64) strategy {
	group, percent := t.group(hash, evaluator.HashUnleash, salt), strconv.Itoa(bucketsBelow(end, 100))
	if group != "" {
		return flexible(percent, group, stickiness)
	}
	// Only the legacy strategies use an empty group literally.
	name := map[string]string{"userId": "gradualRolloutUserId", "sessionId": "gradualRolloutSessionId"}[stickiness]
	if name == "" {
		t.Reject("Unleash needs a group in the salt %q", salt)
	}
	return strategy{Name: name, Parameters: parameters{Percentage: percent, GroupID: &group}}
}

func flexible(percent, group, stickiness string) strategy {
	return strategy{Name: "flexibleRollout", Parameters: parameters{Rollout: percent, GroupID: &group, Stickiness: stickiness}}
}

// group returns the groupId that corresponds to a salt.
func (t *translator) group(hash, needed, salt string) string {
	prefix, suffix := bridge.Salt(salt)
	group, ok := strings.CutSuffix(prefix, ":")
	if hash != needed || !ok || suffix != "" {
		t.Reject("Unleash needs the hash %s and a salt GROUP:{key} here, not %s and %q", needed, cmp.Or(hash, evaluator.HashMurmur3), salt)
	}
	return group
}

// bucketsBelow returns how many of n buckets lie below a hash value. Each bucket is located at the midpoint of its part of the hash space.
func bucketsBelow(hash uint64, n int) int {
	return sort.Search(n, func(bucket int) bool { return (uint64(bucket)*2+1)<<31/uint64(n) >= hash })
}
