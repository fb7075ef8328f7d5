package evaluator

import (
	"slices"
	"strings"
)

// inMatcher implements the operator `in`. It compares type and value, or with coerce the string representations.
type inMatcher struct {
	texts    stringSet
	numbers  []float64 // sorted
	booleans [2]bool   // whether false and true are among the values
	coerce   bool
	fold     bool
}

// newInMatcher groups the values by type. With coerce, it converts them all to strings.
func newInMatcher(from *Clause) matcher {
	if !from.Coerce && !from.IgnoreCase {
		if m := internList(from.Values); m != nil {
			return m
		}
	}
	m := &inMatcher{coerce: from.Coerce, fold: from.IgnoreCase}
	texts := make([]string, 0, len(from.Values))
	for _, v := range from.Values {
		switch {
		case v.kind == KindString:
			texts = append(texts, v.text)
		case m.coerce:
			var buf [numberBufferSize]byte
			texts = append(texts, strings.Clone(coercedText(v.kind, v.num, &buf)))
		case v.kind == KindNumber:
			m.numbers = append(m.numbers, v.num)
		case v.kind == KindBool:
			m.booleans[int(v.num)] = true
		}
	}
	if m.fold {
		for i := range texts {
			texts[i] = lowerText(texts[i])
		}
	}
	slices.Sort(m.numbers)
	m.texts.fill(texts)
	return m
}

func (m *inMatcher) test(kind ValueKind, num float64, text string) clauseState {
	switch {
	case kind == KindString && !m.fold:
		return hitIf(m.texts.has(text))
	case kind == KindString:
		return hitIf(m.hasFolded(text))
	case m.coerce:
		var buf [numberBufferSize]byte
		return hitIf(m.texts.has(coercedText(kind, num, &buf)))
	case kind == KindBool:
		return hitIf(m.booleans[int(num)])
	}
	_, found := slices.BinarySearch(m.numbers, num)
	return hitIf(found)
}

// hasFolded looks up text case-insensitively. The values were lower-cased at compile time, and lower-case input needs no copy.
func (m *inMatcher) hasFolded(text string) bool {
	if isLower(text) {
		return m.texts.has(text)
	}
	if len(text) > foldBufferSize/2 {
		return m.hasLongFolded(text)
	}
	var buf [foldBufferSize]byte
	return m.texts.has(stackText(appendLower(buf[:0], text)))
}

// hasLongFolded is a separate function so that its large stack buffer is not zeroed for short strings.
//
//go:noinline
func (m *inMatcher) hasLongFolded(text string) bool {
	var buf [largeFoldBufferSize]byte
	return m.texts.has(stackText(appendLower(buf[:0], text)))
}
