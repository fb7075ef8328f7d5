package evaluator

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// The values of Clause.As, which override how an operator interprets the attribute.
const (
	AsNumber        = "number"         // also accepts decimal strings such as " 05", "" as 0, and false and true as 0 and 1
	AsSize          = "size"           // the number of elements of a list
	AsText          = "text"           // strings, ordered by their UTF-8 bytes
	AsFullVersion   = "full-version"   // requires major, minor and patch
	AsTaggedVersion = "tagged-version" // also accepts a leading v or V, and numbers; 2-rc.1 is invalid
	AsPaddedVersion = "padded-version" // any string or number, compared part by part; see appendPadded
)

// newAsMatcher returns the matcher for a clause with As. It wraps the operator's own matcher, so clauses without As pay nothing for the
// feature.
func newAsMatcher(from *Clause) matcher {
	plain := Clause{Operator: from.Operator, Values: from.Values}
	switch from.As {
	case AsNumber:
		return looseNumberMatcher{newMatcher(&plain)}
	case AsSize:
		return sizeMatcher{newMatcher(&plain)}
	case AsFullVersion, AsTaggedVersion:
		return &syntaxMatcher{versions: newVersionMatcher(&plain).(*versionMatcher), tagged: from.As == AsTaggedVersion}
	}
	m := &orderMatcher{bounds: textsOf(from.Values), padded: from.As == AsPaddedVersion}
	if m.padded {
		for i, bound := range m.bounds {
			m.bounds[i] = string(appendPadded(nil, bound))
		}
	}
	order := strings.TrimPrefix(from.Operator, "semver-")
	m.hits = [3]bool{
		order == OpLess || order == OpLessEqual, order != OpLess && order != OpGreater, order == OpGreater || order == OpGreaterEqual,
	}
	return m
}

// looseNumberMatcher implements AsNumber.
type looseNumberMatcher struct{ numbers matcher }

func (m looseNumberMatcher) test(kind ValueKind, num float64, text string) clauseState {
	if kind == KindString {
		var ok bool
		if num, ok = LooseNumber(text); !ok {
			return stateUnusable
		}
	}
	return m.numbers.test(KindNumber, num, "")
}

// LooseNumber parses a string as AsNumber does.
func LooseNumber(text string) (float64, bool) {
	if text = strings.Trim(text, " \t\n\v\f\r"); text == "" {
		return 0, true
	}
	// Validate the syntax first: ParseFloat accepts more formats, and allocates an error for invalid input.
	mantissa, exponent := unsigned(text), "0"
	if at := strings.IndexAny(mantissa, "eE"); at >= 0 {
		mantissa, exponent = mantissa[:at], unsigned(mantissa[at+1:])
	}
	whole, fraction, _ := strings.Cut(mantissa, ".")
	if !isDigits(exponent) || whole != "" && !isDigits(whole) || (whole == "" || fraction != "") && !isDigits(fraction) {
		return 0, false
	}
	num, err := strconv.ParseFloat(text, 64)
	return num, err == nil
}

func unsigned(text string) string {
	if text != "" && (text[0] == '+' || text[0] == '-') {
		return text[1:]
	}
	return text
}

// sizeMatcher implements AsSize. It is the only matcher that receives KindList, with the list's length in num.
type sizeMatcher struct{ numbers matcher }

func (m sizeMatcher) test(kind ValueKind, num float64, _ string) clauseState {
	if kind != KindList {
		return stateUnusable
	}
	return m.numbers.test(KindNumber, num, "")
}

// syntaxMatcher implements AsFullVersion and AsTaggedVersion.
type syntaxMatcher struct {
	versions *versionMatcher
	tagged   bool
}

func (m *syntaxMatcher) test(kind ValueKind, num float64, text string) clauseState {
	var buf [numberBufferSize]byte
	switch {
	case kind == KindNumber && m.tagged:
		v, ok := parseVersion(coercedText(kind, num, &buf), false)
		if !ok {
			return stateUnusable
		}
		return m.versions.compare(version{major: v.major, minor: v.minor}) // passing v would make the buffer escape to the heap
	case kind != KindString || text == "":
		return stateUnusable
	case m.tagged && (text[0] == 'v' || text[0] == 'V'):
		text = text[1:]
	}
	core := text
	if at := strings.IndexAny(text, "-+"); at >= 0 {
		core = text[:at]
	}
	if strings.Count(core, ".") != 2 && (!m.tagged || core != text) {
		return stateUnusable
	}
	return m.versions.test(KindString, 0, text)
}

// orderMatcher implements AsText and AsPaddedVersion.
type orderMatcher struct {
	bounds []string
	hits   [3]bool // the result if the attribute is less than, equal to or greater than a bound
	padded bool
}

func (m *orderMatcher) test(kind ValueKind, num float64, text string) clauseState {
	var digits [numberBufferSize]byte
	if kind == KindNumber && m.padded {
		text = coercedText(kind, num, &digits)
	} else if kind != KindString {
		return stateUnusable
	}
	var buf [foldBufferSize]byte
	if m.padded {
		text = stackText(appendPadded(buf[:0], text))
	}
	return hitIf(slices.ContainsFunc(m.bounds, func(bound string) bool { return m.hits[cmp.Compare(text, bound)+1] }))
}

// appendPadded appends a version in a form whose string order is the version order. It drops a leading v and build metadata, replaces dots
// with hyphens, and pads numbers to five characters. A three-part version gets "~" as a fourth part, which sorts a release after its
// pre-releases.
func appendPadded(dst []byte, text string) []byte {
	if text == "" {
		text = "0"
	}
	text, _, _ = strings.Cut(strings.TrimPrefix(text, "v"), "+")
	for parts := 1; ; parts++ {
		part, end := text, strings.IndexAny(text, ".-")
		if end >= 0 {
			part, text = text[:end], text[end+1:]
		}
		if isDigits(part) {
			dst = append(dst, "     "[min(len(part), 5):]...)
		}
		dst = append(dst, part...)
		switch {
		case end >= 0:
			dst = append(dst, '-')
		case parts == 3:
			return append(dst, "-~"...)
		default:
			return dst
		}
	}
}
