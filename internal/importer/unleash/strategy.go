package unleash

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
)

type constraint struct {
	ContextName, Operator     string
	Values                    []string
	Value                     importer.Value
	Inverted, CaseInsensitive bool
}

func (s strategy) parameter(name string) string {
	if v := s.Parameters[name]; importer.IsScalar(v) {
		return importer.Text(v)
	}
	return ""
}

func (s strategy) listParameter(name string) []string {
	return trimAll(strings.Split(s.parameter(name), ","))
}

func trimAll(texts []string) (out []string) {
	for _, text := range texts {
		if text != "" {
			out = append(out, strings.TrimSpace(text))
		}
	}
	return out
}

// translateStrategy returns the condition under which a strategy enables the feature. A segment that is missing from the SDK payload never
// matches. In an export the reference is kept, so that the flag is excluded because of it.
func (t *translator) translateStrategy(it *importer.Item, f *feature, s strategy) importer.Condition {
	when := t.translateConstraints(it, s.Constraints)
	for _, id := range s.Segments {
		when = importer.And(when, importer.Bool(t.segments[id] || t.isExport), importer.InSegment(segmentName(id)))
	}
	return importer.And(when, s.audienceCondition(it, f))
}

// audienceCondition translates the built-in strategies. flexibleRollout falls back to the feature's name as its group; the older strategies
// by user and session hash an empty group as it is.
func (s strategy) audienceCondition(it *importer.Item, f *feature) importer.Condition {
	switch group := s.parameter("groupId"); s.Name {
	case "default":
		return importer.Bool(true)
	case "flexibleRollout":
		percent, _ := evaluator.LooseNumber(s.parameter("rollout")) // an invalid number counts as 0 %
		if percent >= 1 && percent < 100 {
			s.reportEmptyGroup(it)
		}
		return rolloutCondition(it, s.parameter("rollout"), cmp.Or(group, f.Name), s.parameter("stickiness"))
	case "gradualRolloutUserId":
		return rolloutCondition(it, s.parameter("percentage"), group, "userId")
	case "gradualRolloutSessionId":
		return rolloutCondition(it, s.parameter("percentage"), group, "sessionId")
	case "gradualRolloutRandom":
		return rolloutCondition(it, s.parameter("percentage"), f.Name, "random")
	case "userWithId":
		return oneOf("userId", s.listParameter("userIds"))
	case "remoteAddress":
		return inNetworks("remoteAddress", s.listParameter("IPs"))
	case "applicationHostname":
		it.Differs("Unleash's SDKs know the name of their host; send it as hostname")
		return importer.AnyOf(importer.Condition{Attribute: "hostname", Operator: evaluator.OpIn, IgnoreCase: true},
			importer.Strings(s.listParameter("hostNames")...)...)
	}
	it.Differs("the custom strategy %q is code in your application and never matches here; write it as constraints", s.Name)
	return importer.Bool(false)
}

// reportEmptyGroup records a difference if the strategy's group is present, but empty.
func (s strategy) reportEmptyGroup(it *importer.Item) {
	if importer.IsScalar(s.Parameters["groupId"]) && s.parameter("groupId") == "" {
		it.Differs(
			"groupId is empty: hoist hashes the feature's name, but Unleash's Node SDK hashes the empty group and selects other users",
		)
	}
}

// stickyAttributes lists the attributes to hash for a stickiness, in order of preference: the first that a context has is used.
func stickyAttributes(it *importer.Item, stickiness string, more ...string) []string {
	switch stickiness {
	case "random":
		it.Differs("Unleash picks at random on each call; hoist gives the same user the same result")
	case "", "default":
	default:
		return []string{attributeName(stickiness)}
	}
	return append([]string{importer.TargetingKey, "sessionId"}, more...)
}

func joinAlternatives(names []string) string { return strings.Join(names, " or ") }

// rolloutCondition has one percentage condition per sticky attribute, each used only if the previous attribute is missing or empty. Unleash
// has 100 buckets, so fractions of a percent are truncated.
func rolloutCondition(it *importer.Item, percentage, group, stickiness string) importer.Condition {
	percent, _ := evaluator.LooseNumber(percentage) // an invalid number counts as 0 %
	needsNoKey := slices.Contains([]string{"", "default", "random"}, stickiness)
	if percent < 1 || percent >= 100 && needsNoKey {
		return importer.Bool(percent >= 100)
	}
	names := stickyAttributes(it, stickiness)
	if needsNoKey {
		it.Differs("without %s Unleash decides at random; hoist leaves the context out of the rollout", joinAlternatives(names))
	}
	selected, keyless := importer.Bool(false), importer.Bool(true)
	for _, by := range names {
		draw := importer.Bucketing{By: by, Hash: evaluator.HashUnleash, Salt: group + ":" + evaluator.KeyPlaceholder}
		selected = importer.Or(selected, importer.And(keyless, draw.Share(0, importer.Border(int(min(percent, 100)), 100))))
		keyless = importer.Condition{Attribute: by, Operator: evaluator.OpIn, Values: importer.Strings(""), IfMissing: true}
	}
	return selected
}

var operators = map[string]string{
	"IN": evaluator.OpIn, "NOT_IN": evaluator.OpIn, "IN_CIDR": evaluator.OpCIDR, "REGEX": evaluator.OpMatches,
	"STR_STARTS_WITH": evaluator.OpStartsWith, "STR_ENDS_WITH": evaluator.OpEndsWith, "STR_CONTAINS": evaluator.OpContains,
	"NUM_EQ": evaluator.OpIn, "NUM_LT": evaluator.OpLess, "NUM_LTE": evaluator.OpLessEqual,
	"NUM_GT": evaluator.OpGreater, "NUM_GTE": evaluator.OpGreaterEqual,
	"DATE_BEFORE": evaluator.OpBefore, "DATE_AFTER": evaluator.OpAfter,
	"SEMVER_EQ": evaluator.OpSemverEqual, "SEMVER_LT": evaluator.OpSemverLess, "SEMVER_LTE": evaluator.OpSemverLTE,
	"SEMVER_GT": evaluator.OpSemverMore, "SEMVER_GTE": evaluator.OpSemverGTE,
}

// translateConstraints returns the conjunction of the constraints. An unknown operator fails even when it is inverted.
func (t *translator) translateConstraints(it *importer.Item, constraints []constraint) importer.Condition {
	var all []importer.Condition
	for _, c := range constraints {
		if operators[c.Operator] == "" {
			it.Differs("the operator %q is unknown and never matches", c.Operator)
			return importer.Bool(false)
		}
		all = append(all, importer.NotIf(c.Inverted, t.translateConstraint(it, c)))
	}
	return importer.And(all...)
}

func (t *translator) translateConstraint(it *importer.Item, c constraint) importer.Condition {
	name, operator := attributeName(c.ContextName), operators[c.Operator]
	text := importer.Condition{Attribute: name, Operator: operator, Coerce: true, IgnoreCase: c.CaseInsensitive}
	switch family, _, _ := strings.Cut(c.Operator, "_"); {
	case family == "STR":
		return importer.AnyOf(text, importer.Strings(trimAll(c.Values)...)...)
	case family == "REGEX":
		return importer.AnyOf(text, importer.Readable(operator, c.Value)...)
	case family == "NUM":
		return importer.And(importer.Bool(importer.IsScalar(c.Value)), importer.Numeric(name, operator, c.Value))
	case family == "SEMVER":
		return importer.Version(name, operator, evaluator.AsFullVersion, c.Value)
	case family == "DATE":
		moment, err := time.Parse(time.RFC3339, c.Value.AsString())
		if err != nil {
			it.Differs("%s is not an RFC 3339 time and never matches", importer.Text(c.Value))
			return importer.Bool(false)
		}
		if name == importer.CurrentTime {
			return it.Clock(operator, moment, t.Now)
		}
		it.Differs("%s is compared as a time; some of Unleash's SDKs compare the current time instead", name)
		return importer.AnyOf(importer.Condition{Attribute: name, Operator: operator, Coerce: true}, c.Value)
	case operator == evaluator.OpCIDR:
		return inNetworks(name, trimAll(c.Values))
	}
	return importer.NotIf(c.Operator == "NOT_IN", oneOf(c.ContextName, trimAll(c.Values)))
}

// oneOf compares as strings, because all context values in Unleash are strings.
func oneOf(field string, values []string) importer.Condition {
	return importer.AnyOf(importer.Condition{Attribute: attributeName(field), Operator: evaluator.OpIn, Coerce: field != "userId"},
		importer.Strings(values...)...)
}

func inNetworks(name string, networks []string) importer.Condition {
	return importer.AnyOf(importer.Condition{Attribute: name, Operator: evaluator.OpCIDR},
		importer.Readable(evaluator.OpCIDR, importer.Strings(networks...)...)...)
}
