package evaluator

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/hoistflags/hoist/evaluator/stringop"
)

// LintExpiry returns a warning if a temporary flag has expired at now. It is separate from Lint because it is the only warning that depends
// on the time.
func (f *Flag) LintExpiry(now time.Time) Problems {
	var found Problems
	if f.Temporary && f.Expires != "" && f.Expires < now.UTC().Format(time.DateOnly) {
		root := fieldPath{}
		found.add(root.at("expires"), "lint.expired", "the temporary flag expired on %s; remove it from the code, then here", f.Expires)
	}
	return found
}

// Lint returns warnings about a valid flag: unreachable rules, variants that are never served, clauses that are unlikely to match, and
// splits that use another flag's salt. The flag must have passed Check.
func (f *Flag) Lint() Problems {
	var found Problems
	root := fieldPath{}
	served := map[string]bool{f.Off: true}
	rules := root.at("rules")
	for i := range f.Rules {
		r, at := &f.Rules[i], rules.nth(i)
		found.lintReachability(at, r, f.Rules[:i])
		found.lintClauses(at.at("if"), r.If)
		then := at.at("then")
		r.Then.lintSplit(&found, then, f.Key, r.ID)
		r.Then.collectVariants(served)
	}
	if f.Default != nil {
		f.Default.lintSplit(&found, root.at("default"), f.Key, "")
		f.Default.collectVariants(served)
	}
	variants := root.at("variants")
	for i, v := range f.Variants {
		switch {
		case served[v.Key]:
		case v.Key == "off" && f.Off == "":
			found.add(variants.nth(i), "lint.unserved",
				`variant %q is never served: a kill serves the default in your code; set "off": "off" on the flag`, v.Key)
		case len(served) == 1: // a flag serves only its off variant before its launch
		default:
			found.add(variants.nth(i), "lint.unserved", "variant %q is never served", v.Key)
		}
	}
	return found
}

// lintSplit warns about the bucketing attribute of a split, and about the default salt of another flag, which a copied flag has.
func (s *Serve) lintSplit(found *Problems, at fieldPath, key, rule string) {
	if s.Split == nil {
		return
	}
	split := at.at("split")
	found.lintAttribute(split.at("by"), s.Split.By)
	other, ok := strings.CutSuffix(s.Split.Salt, DefaultSalt("", rule))
	if ok && other != key && ValidKey(other) {
		found.add(split.at("salt"), "lint.salt",
			"this is the salt of flag %s, so both flags select the same users; remove salt and ranges to select users independently", other)
	}
}

// collectVariants adds the variants that s can serve to the set.
func (s *Serve) collectVariants(variants map[string]bool) {
	variants[s.Variant] = true
	if s.Split == nil {
		return
	}
	variants[s.Split.Missing] = true
	for _, w := range s.Split.Weights {
		if w.Weight > 0 {
			variants[w.Variant] = true
		}
	}
}

// UnusedSegments returns the keys of segments that no flag and no other segment refers to, in the order given.
func UnusedSegments(flags []*Flag, segments []*Segment) []string {
	used := map[string]bool{}
	note := func(refs References) {
		for _, r := range refs.Segments {
			used[r.Segment] = true
		}
	}
	for _, f := range flags {
		note(f.References())
	}
	for _, s := range segments {
		note(s.References())
	}
	var unused []string
	for _, s := range segments {
		if !used[s.Key] {
			unused = append(unused, s.Key)
		}
	}
	return unused
}

// Lint returns warnings about a valid segment. The segment must have passed Check.
func (s *Segment) Lint() Problems {
	var found Problems
	root := fieldPath{}
	found.lintAttribute(root.at("by"), s.By)
	for _, list := range []struct {
		name    string
		members []string
	}{{"include", s.Include}, {"exclude", s.Exclude}} {
		at := root.at(list.name)
		for i, member := range list.members {
			if why := describeInvisible(member, true, true); why != "" {
				found.add(at.nth(i), "lint.text", "%.40q %s, so it is unlikely to match any user's key%s", member, why,
					listOtherSuspects(list.members[i+1:], func(key string) (string, bool) {
						return key, describeInvisible(key, true, true) != ""
					}))
				break // one warning per list: a spreadsheet export can have thousands
			}
		}
	}
	rules := root.at("rules")
	for i := range s.Rules {
		at := rules.nth(i)
		if len(s.Rules[i].If) == 0 {
			found.add(at, "lint.always", "the rule has no clauses, so the segment matches all users; add a clause or remove the rule")
		}
		found.lintClauses(at.at("if"), s.Rules[i].If)
	}
	return found
}

// lintClauses warns about clauses that never or rarely match, as far as the definition alone shows.
func (p *Problems) lintClauses(at fieldPath, clauses []Clause) {
	for i := range clauses {
		c, one := &clauses[i], at.nth(i)
		if findOperator(c.Operator).values != noValues && len(c.Values) == 0 && !c.Negate && !c.IfMissing {
			p.add(one, "lint.never", "the clause has no values, so it never matches")
		}
		p.lintClauseAttributes(one, c)
		values := one.at("values")
		for j, v := range c.Values {
			if why := c.lintValue(v); why != "" {
				p.add(values.nth(j), "lint.value", "%s%s", why, listOtherSuspects(c.Values[j+1:], func(v Value) (string, bool) {
					if v.kind == KindNumber {
						return string(v.AppendJSON(nil)), c.lintValue(v) != ""
					}
					return v.text, c.lintValue(v) != ""
				}))
				break
			}
		}
		for j := range clauses[:i] {
			if mutuallyExclusive(&clauses[j], c) || mutuallyExclusive(c, &clauses[j]) {
				p.add(
					one,
					"lint.never",
					"no single %s matches both this clause and clause %d; all clauses of a rule must match, so list the alternatives as values of one clause, or use two rules",
					c.Attribute,
					j+1,
				)
				break
			}
		}
	}
}

// listOtherSuspects returns the end of a warning about a list: the first further items that are suspect too, and the number of the rest.
func listOtherSuspects[T any](items []T, check func(T) (text string, isSuspect bool)) string {
	const maxNamed = 5
	var named []string
	count := 0
	for _, item := range items {
		if text, isSuspect := check(item); isSuspect {
			if count++; count <= maxNamed {
				named = append(named, fmt.Sprintf("%.40q", text))
			}
		}
	}
	switch {
	case count == 0:
		return ""
	case count > maxNamed:
		return fmt.Sprintf("; also check %s and %d more", strings.Join(named, ", "), count-maxNamed)
	}
	return "; also check " + strings.Join(named, ", ")
}

// lintClauseAttributes applies lintAttribute to a clause and its nested clauses.
func (p *Problems) lintClauseAttributes(at fieldPath, c *Clause) {
	p.lintAttribute(at.at("attribute"), c.Attribute)
	nested := at.at("clauses")
	for i := range c.Clauses {
		p.lintClauseAttributes(nested.nth(i), &c.Clauses[i])
	}
}

// lintAttribute warns about an attribute name with surrounding spaces or invisible characters.
func (p *Problems) lintAttribute(at fieldPath, name string) {
	if why := describeInvisible(name, true, true); why != "" {
		p.add(at, "lint.attribute", "the attribute %.80q %s, so contexts are unlikely to have it", name, why)
	}
}

// Timestamps in these ranges are probably in seconds or microseconds. As milliseconds since 1970, they are before 1973 or after 5138.
const (
	minSeconds, maxSeconds = 1e8, 1e11
	minMicros              = 1e14
)

// javaScriptPattern matches a JavaScript literal, /pattern/flags. /api/ could be a URL path, so a literal without flags must have an anchor
// next to a slash.
var javaScriptPattern = regexp.MustCompile(`^/(.+/[dgimsuy]+|\^.*/|.*\$/)$`)

// lintValue returns why a value is unlikely to match or is probably a timestamp in the wrong unit, or "" if it looks correct.
func (c *Clause) lintValue(v Value) string {
	quoted := func() string { return string(String(v.text).AppendJSON(nil)) }
	switch {
	case stringop.Has(c.Operator, stringop.Literal):
		if v.kind != KindString {
			return ""
		}
		atStart, atEnd := stringop.Has(c.Operator, stringop.AtStart), stringop.Has(c.Operator, stringop.AtEnd)
		if why := describeInvisible(v.text, atStart, atEnd); why != "" {
			return quoted() + " " + why + ", so it hardly ever matches"
		}
		if len(v.text) > 2 && (v.text[0] == '*' || v.text[len(v.text)-1] == '*') {
			return quoted() + ": * is not a wildcard here; use starts-with, ends-with or matches"
		}
	case stringop.Has(c.Operator, stringop.Pattern):
		if javaScriptPattern.MatchString(v.text) {
			return quoted() + " looks like a JavaScript regular expression; remove the slashes, and use ignoreCase: true for the flag i"
		}
		if strings.HasSuffix(v.text, "\n") {
			return quoted() + " ends with a line break, so it hardly ever matches"
		}
	case findOperator(c.Operator).values == timeValues:
		if size := math.Abs(v.num); v.kind == KindNumber && (size >= minSeconds && size < maxSeconds || size >= minMicros) {
			unit, meant := "seconds", v.num*1000
			if size >= minMicros {
				unit, meant = "microseconds", v.num/1000
			}
			number := string(appendNumber(nil, v.num))
			return number + " is " + formatMillis(v.num) + " in milliseconds since 1970; if it is " +
				unit + ", write " + formatMillis(meant)
		}
	}
	return ""
}

// formatMillis formats a Unix time in milliseconds as RFC 3339.
func formatMillis(ms float64) string {
	if math.Abs(ms) > 250_000_000_000_000 {
		return "far from now"
	}
	return time.UnixMilli(int64(ms)).UTC().Format(time.RFC3339)
}

// describeInvisible describes invisible or look-alike characters in text, or returns "". first and last enable the checks for leading and
// trailing white space.
func describeInvisible(text string, first, last bool) string {
	trimmed := strings.TrimSpace(text)
	switch {
	case first && strings.TrimLeftFunc(text, unicode.IsSpace) != text:
		return "begins with a space"
	case strings.HasSuffix(text, "\n"):
		return "ends with a line break"
	case last && strings.TrimRightFunc(text, unicode.IsSpace) != text:
		return "ends with a space"
	case strings.ContainsAny(trimmed, "\u00a0\u00ad\u200b\u200e\u200f\u2060\ufeff"):
		return "contains a non-breaking space or an invisible character"
	}
	for i, r := range text {
		if r >= 0x300 && r <= 0x36f && i > 0 && text[i-1] < unicode.MaxASCII {
			return "contains a combining accent (decomposed Unicode, as macOS writes it)"
		}
	}
	return ""
}

// mutuallyExclusive reports whether b is false for every scalar that matches a. It ignores list attributes, whose elements could match one
// clause each. It handles only comparison operators, which are those that accept coerce.
func mutuallyExclusive(a, b *Clause) bool {
	compare := findOperator(a.Operator).accepts(optCoerce) && findOperator(b.Operator).accepts(optCoerce)
	if a.As != "" || b.As != "" {
		return false
	}
	if a.Attribute != b.Attribute || !compare || a.Negate || a.IfMissing || b.IfMissing || len(a.Values) == 0 || len(b.Values) == 0 {
		return false
	}
	if a.Operator == OpIn && !a.Coerce && !a.IgnoreCase {
		other := compileClause(b, selectors{})
		return !slices.ContainsFunc(a.Values, func(v Value) bool { return other.result(other.compare(&v)) })
	}
	if b.Negate {
		return false
	}
	switch from := newMatcher(a).(type) {
	case *numberMatcher:
		to, ok := newMatcher(b).(*numberMatcher)
		return ok && !from.below && to.below && (from.bound > to.bound || from.bound == to.bound && !(from.equal && to.equal))
	case *instantMatcher:
		to, ok := newMatcher(b).(*instantMatcher)
		return ok && !from.before && to.before && from.bound.compare(to.bound) >= 0
	case *versionMatcher:
		to, ok := newMatcher(b).(*versionMatcher)
		if !ok || from.order <= 0 || to.order >= 0 {
			return false
		}
		c := from.values[0].compare(to.values[0])
		return c > 0 || c == 0 && !(from.equal && to.equal)
	}
	return false
}
