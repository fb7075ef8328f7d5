package evaluator

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// maxVersion is the longest version string. It equals the limit of Masterminds/semver, whose rules parseVersion follows.
const maxVersion = 256

// version is a semantic version without build metadata, which does not affect comparisons.
type version struct {
	major, minor, patch uint64
	hasExtraParts       bool // a fourth or later number is not 0
	pre                 string
}

// compare puts versions in this order: 1.0.0-rc.1, 1.0.0, 1.0.0.1, 1.0.1.
func (v version) compare(o version) int {
	switch {
	case v.major != o.major:
		return cmp.Compare(v.major, o.major)
	case v.minor != o.minor:
		return cmp.Compare(v.minor, o.minor)
	case v.patch != o.patch:
		return cmp.Compare(v.patch, o.patch)
	case v.hasExtraParts != o.hasExtraParts: // clause values have three numbers, so at most one side has more
		if v.hasExtraParts {
			return 1
		}
		return -1
	case v.pre == o.pre:
		return 0
	case v.pre == "": // a release comes after its pre-releases
		return 1
	case o.pre == "":
		return -1
	}
	return comparePre(v.pre, o.pre)
}

// comparePre compares pre-releases part by part; the one that ends first comes first.
func comparePre(a, b string) int {
	for {
		partA, restA, moreA := strings.Cut(a, ".")
		partB, restB, moreB := strings.Cut(b, ".")
		if c := comparePart(partA, partB); c != 0 {
			return c
		}
		if !moreA || !moreB {
			switch {
			case moreA:
				return 1
			case moreB:
				return -1
			}
			return 0
		}
		a, b = restA, restB
	}
}

// comparePart compares two pre-release identifiers. Numbers compare numerically and sort before strings. As in Masterminds/semver, a number
// beyond 64 bits counts as a string.
func comparePart(a, b string) int {
	if a == b {
		return 0
	}
	x, numericA := parseUint(a)
	y, numericB := parseUint(b)
	switch {
	case numericA && numericB:
		return cmp.Compare(x, y)
	case numericA:
		return -1
	case numericB:
		return 1
	}
	return strings.Compare(a, b)
}

func parseUint(s string) (uint64, bool) {
	var n uint64
	for i := 0; i < len(s); i++ {
		d := uint64(s[i] - '0')
		if s[i] < '0' || d > 9 || n > (math.MaxUint64-d)/10 {
			return 0, false
		}
		n = n*10 + d
	}
	return n, s != ""
}

// parseVersion reads a version without allocating. Strict: one to three numbers without leading zeros. Loose: also
// surrounding spaces, one leading v or V, and leading zeros.
func parseVersion(s string, loose bool) (v version, ok bool) {
	if loose {
		s = trimLoose(s)
	}
	if s == "" || len(s) > maxVersion {
		return v, false
	}
	length := len(s)
	s, build, hasBuild := strings.Cut(s, "+")
	if hasBuild && !validParts(build, false) {
		return v, false
	}
	core, pre, hasPre := strings.Cut(s, "-")
	if hasPre && !validParts(pre, true) {
		return v, false
	}
	v.pre = pre
	for i, number := range [...]*uint64{&v.major, &v.minor, &v.patch} {
		part, rest, more := strings.Cut(core, ".")
		if *number, ok = parseUint(part); !ok || (!loose && len(part) > 1 && part[0] == '0') {
			return v, false
		}
		if !more {
			return v, loose || length+2*(2-i) <= maxVersion // in strict mode the length limit applies after padding
		}
		if core = rest; i == 2 {
			return v, false
		}
	}
	return v, true
}

// parseLongVersion reads versions of more than three numbers, as Windows and .NET write them. Missing numbers count as 0.
func parseLongVersion(s string) (v version, ok bool) {
	s, _, _ = strings.Cut(trimLoose(s), "+")
	end, dots := 0, 0
	for ; end < len(s) && dots < 3; end++ {
		if s[end] == '.' {
			dots++
		}
	}
	if dots < 3 || len(s) > maxVersion || s[0] < '0' || s[0] > '9' {
		return v, false
	}
	// The first three numbers form an ordinary version. For the rest, only record whether any is non-zero.
	v, ok = parseVersion(s[:end-1], true)
	for more := ok; more; {
		var part string
		part, s, more = strings.Cut(s[end:], ".")
		end = 0
		number, numeric := parseUint(part)
		v.hasExtraParts, ok = v.hasExtraParts || number > 0, ok && numeric
	}
	return v, ok && v.pre == ""
}

func trimLoose(s string) string {
	s = strings.Trim(s, " \t\n\v\f\r")
	if s != "" && (s[0] == 'v' || s[0] == 'V') {
		s = s[1:]
	}
	return s
}

// validParts checks the dot-separated identifiers of a pre-release or build; numbers in a pre-release have no
// leading zeros.
func validParts(s string, pre bool) bool {
	for more := true; more; {
		var part string
		part, s, more = strings.Cut(s, ".")
		digits := true
		for i := 0; i < len(part); i++ {
			c := part[i]
			isDigit := c >= '0' && c <= '9'
			if !isDigit && c != '-' && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') {
				return false
			}
			digits = digits && isDigit
		}
		if part == "" || (pre && digits && len(part) > 1 && part[0] == '0') {
			return false
		}
	}
	return true
}

// versionMatcher implements the semver operators. The ordering operators need one bound, and equality searches a sorted list.
type versionMatcher struct {
	values []version // sorted; only the least restrictive bound for lt, lte, gt and gte
	order  int       // -1 lt, 0 eq, +1 gt
	equal  bool
	coerce bool
}

func newVersionMatcher(from *Clause) matcher {
	m := &versionMatcher{coerce: from.Coerce}
	switch from.Operator {
	case OpSemverLess, OpSemverLTE:
		m.order = -1
	case OpSemverMore, OpSemverGTE:
		m.order = 1
	}
	m.equal = from.Operator == OpSemverEqual || from.Operator == OpSemverLTE || from.Operator == OpSemverGTE
	for _, v := range from.Values {
		parsed, _ := parseVersion(v.text, m.coerce)
		m.values = append(m.values, parsed)
	}
	slices.SortFunc(m.values, version.compare)
	// Keep the least restrictive bound: the greatest for lt and lte, the least for gt and gte.
	if n := len(m.values); n > 0 && m.order < 0 {
		m.values = m.values[n-1:]
	} else if n > 0 && m.order > 0 {
		m.values = m.values[:1]
	}
	m.values = slices.Clip(m.values)
	return m
}

func (m *versionMatcher) test(kind ValueKind, num float64, text string) clauseState {
	seen, ok := m.parse(kind, num, text)
	if !ok {
		return stateUnusable
	}
	return m.compare(seen)
}

func (m *versionMatcher) compare(seen version) clauseState {
	if len(m.values) == 0 {
		return stateMiss
	}
	if m.order == 0 {
		_, found := slices.BinarySearchFunc(m.values, seen, version.compare)
		return hitIf(found)
	}
	c := seen.compare(m.values[0])
	return hitIf(c == m.order || (m.equal && c == 0))
}

// parse accepts version strings. With coerce, it also accepts versions with more than three numbers, and integers: 2 is 2.0.0.
func (m *versionMatcher) parse(kind ValueKind, num float64, text string) (version, bool) {
	if kind == KindString {
		v, ok := parseVersion(text, m.coerce)
		if !ok && m.coerce {
			return parseLongVersion(text)
		}
		return v, ok
	}
	if kind == KindNumber && m.coerce && num >= 0 && num <= maxSafeInteger && num == math.Trunc(num) {
		return version{major: uint64(num)}, true
	}
	return version{}, false
}
