package evaluator

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/hoistflags/hoist/evaluator/pattern"
)

// affixMatcher implements starts-with, ends-with and contains.
type affixMatcher struct {
	where   string // the operator
	needles []string
	set     *stringSet // replaces needles for many prefixes or suffixes: one lookup per distinct length
	lengths []int
	coerce  bool
	fold    bool
}

func newAffixMatcher(from *Clause) matcher {
	m := &affixMatcher{where: from.Operator, coerce: from.Coerce, fold: from.IgnoreCase}
	m.needles = textsOf(from.Values)
	if m.fold {
		for i := range m.needles {
			m.needles[i] = lowerText(m.needles[i])
		}
	}
	if m.where != OpContains && len(m.needles) > smallSet {
		m.set = newStringSet(m.needles)
		for _, needle := range m.needles {
			m.lengths = append(m.lengths, len(needle))
		}
		slices.Sort(m.lengths)
		m.lengths = slices.Clip(slices.Compact(m.lengths))
		m.needles = nil
	}
	return m
}

func (m *affixMatcher) test(kind ValueKind, num float64, text string) clauseState {
	switch {
	case kind == KindString:
		return hitIf(m.foldedHit(text))
	case !m.coerce:
		return stateUnusable
	}
	var buf [numberBufferSize]byte
	return hitIf(m.foldedHit(coercedText(kind, num, &buf)))
}

func (m *affixMatcher) foldedHit(text string) bool {
	if !m.fold || isLower(text) {
		return m.hit(text)
	}
	if len(text) > foldBufferSize/2 {
		return m.longHit(text)
	}
	var buf [foldBufferSize]byte
	return m.hit(stackText(appendLower(buf[:0], text)))
}

// longHit is a separate function so that its large stack buffer is not zeroed for short strings.
//
//go:noinline
func (m *affixMatcher) longHit(text string) bool {
	var buf [largeFoldBufferSize]byte
	return m.hit(stackText(appendLower(buf[:0], text)))
}

// hit reports whether text starts with, ends with or contains a needle, depending on the operator. Only one of the loops runs: long lists
// are in set, and short ones in needles.
func (m *affixMatcher) hit(text string) bool {
	for _, n := range m.lengths {
		// The lengths are ascending, so the remaining ones are too long as well.
		if n > len(text) {
			return false
		}
		part := text[:n]
		if m.where == OpEndsWith {
			part = text[len(text)-n:]
		}
		if m.set.has(part) {
			return true
		}
	}
	for _, needle := range m.needles {
		var hit bool
		switch m.where {
		case OpStartsWith:
			hit = strings.HasPrefix(text, needle)
		case OpEndsWith:
			hit = strings.HasSuffix(text, needle)
		default:
			hit = strings.Contains(text, needle)
		}
		if hit {
			return true
		}
	}
	return false
}

// maxPatternInput is the longest string that a pattern is matched against. A longer one is unusable. Truncating it would give wrong results
// for patterns that are anchored at the end.
const maxPatternInput = 512

// patternMatcher implements the operator `matches`. Patterns are not anchored.
type patternMatcher struct {
	patterns []*regexp.Regexp
	coerce   bool
	buffers  sync.Pool // of *[numberBufferSize]byte; a stack buffer passed to regexp would escape to the heap
}

func newPatternMatcher(from *Clause) matcher {
	m := &patternMatcher{coerce: from.Coerce}
	m.buffers.New = func() any { return new([numberBufferSize]byte) }
	for _, v := range from.Values {
		compiled, err := pattern.Compile(patternText(v.text, from.IgnoreCase))
		if err != nil {
			panic("evaluator: " + err.Error()) // Check has accepted the pattern
		}
		m.patterns = append(m.patterns, compiled)
	}
	return m
}

// patternText returns the expression that is validated and compiled for a pattern.
func patternText(pattern string, ignoreCase bool) string {
	if ignoreCase {
		return "(?i)" + pattern
	}
	return pattern
}

func (m *patternMatcher) test(kind ValueKind, num float64, text string) clauseState {
	switch {
	case kind == KindString && len(text) > maxPatternInput:
		return stateUnusable
	case kind == KindString:
		return hitIf(m.matches(text))
	case !m.coerce:
		return stateUnusable
	}
	buf := m.buffers.Get().(*[numberBufferSize]byte)
	defer m.buffers.Put(buf)
	return hitIf(m.matches(coercedText(kind, num, buf)))
}

func (m *patternMatcher) matches(text string) bool {
	for _, p := range m.patterns {
		if p.MatchString(text) {
			return true
		}
	}
	return false
}
