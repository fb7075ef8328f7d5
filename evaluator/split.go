package evaluator

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
)

// split is a compiled Split: the salt already hashed, the ranges sorted, one result per variant.
type split struct {
	by              *selector
	name            string // name of the bucketing attribute
	salt            string
	murmur          murmur   // hash state after the salt
	profile         *profile // if set, it is used instead of murmur
	pieces          []splitRange
	missing         *Result // for contexts without a bucketing key; nil if Split.Missing is empty
	missingKeyError *Result // error result of a default split for contexts without a bucketing key
}

// splitRange is a range of the hash space. It ends where the next one starts.
type splitRange struct {
	from   uint32
	result *Result // nil: evaluation continues with the next rule
}

// split compiles the split of a rule, or of the default if ruleID is empty. missing is the reason for contexts without a bucketing key.
func (b *builder) split(s Serve, ruleID string, missing Reason) *split {
	from := s.Split
	by := cmp.Or(from.By, targetingKey)
	out := &split{name: by, salt: from.Salt, murmur: saltedMurmur(from.Salt)}
	out.profile, _ = newProfile(from.Hash, from.Salt) // validated by Check
	out.by = b.names.get(by)
	if from.Missing != "" {
		out.missing = b.result(from.Missing, missing, ruleID, s.Label)
	}
	out.missingKeyError = &Result{Reason: ReasonError, ErrorCode: ErrorInvalidContext, Detail: by}
	// OpenFeature has a separate error code for a missing targeting key.
	if out.by.key {
		out.missingKeyError = &Result{Reason: ReasonError, ErrorCode: ErrorTargetingKeyMissing}
	}
	results := make(map[string]*Result)
	for _, r := range from.Ranges {
		// Skip empty ranges: piece requires distinct start positions.
		if r.From == r.To {
			continue
		}
		if results[r.Variant] == nil && r.Variant != "" {
			results[r.Variant] = b.result(r.Variant, ReasonSplit, ruleID, s.Label)
		}
		out.pieces = append(out.pieces, splitRange{from: uint32(r.From), result: results[r.Variant]})
	}
	// Ranges are stored in allocation order, but piece searches by position.
	slices.SortFunc(out.pieces, func(x, y splitRange) int { return cmp.Compare(x.from, y.from) })
	return out
}

// assign returns the result for the bucketing key in v, or s.missing if v is not a valid key. A nil result means that the split assigns no
// variant.
func (s *split) assign(v *Value) *Result {
	var buf [numberBufferSize]byte
	key, ok := keyText(v, &buf)
	if s.profile != nil {
		key, ok = s.profile.key(v, &buf)
	}
	if !ok {
		return s.missing
	}
	return s.pieces[s.piece(s.hash(key))].result
}

func (s *split) hash(key string) uint32 {
	if s.profile != nil {
		return s.profile.position(key)
	}
	return s.murmur.sum(key)
}

// piece is the index of the piece that contains hash.
func (s *split) piece(hash uint32) int {
	low, high := 0, len(s.pieces) // invariant: pieces[low].from <= hash < pieces[high].from
	for high-low > 1 {
		middle := int(uint(low+high) >> 1)
		if s.pieces[middle].from <= hash {
			low = middle
		} else {
			high = middle
		}
	}
	return low
}

// Key returns the bucketing key for the attribute by, as a split computes it. It returns false if the attribute is missing or not a valid
// key, such as a list. After ParseContext the result may point into the parsed data; clone it to keep it.
func (c *Context) Key(by string) (string, bool) {
	sel, sound := parseSelector(cmp.Or(by, targetingKey))
	if sel.key && c.TargetingKey != "" {
		return c.TargetingKey, true
	}
	v := sel.find(c)
	if !sound || v == nil {
		return "", false
	}
	return v.Key()
}

// Key returns v as a bucketing or segment key: a string as it is, and an integer or boolean as its JSON literal. It returns false for other
// values, such as a list.
func (v Value) Key() (string, bool) {
	var buf [numberBufferSize]byte
	key, ok := keyText(&v, &buf)
	return strings.Clone(key), ok
}

// SplitsBy returns the bucketing attributes of the flag's splits whose label has the given prefix.
func (c *Compiled) SplitsBy(label string) (names []string) {
	targets := []*target{&c.fallback}
	for i := range c.rules {
		targets = append(targets, &c.rules[i].then)
	}
	for _, t := range targets {
		labelled := func(s splitRange) bool { return s.result != nil && strings.HasPrefix(s.result.Label, label) }
		if t.split != nil && slices.ContainsFunc(t.split.pieces, labelled) && !slices.Contains(names, t.split.name) {
			names = append(names, t.split.name)
		}
	}
	return names
}

// numberBufferSize is large enough for any output of appendNumberText.
const numberBufferSize = 32

// keyText converts v to a bucketing or segment key: strings as they are, booleans as true and false, and integers in base 10. It returns
// false for any other value and for the empty string. The result may point into the buffer.
func keyText(v *Value, buf *[numberBufferSize]byte) (string, bool) {
	if v == nil {
		return "", false
	}
	switch v.kind {
	case KindString:
		return v.text, v.text != ""
	case KindBool:
		return boolText(v.num != 0), true
	case KindNumber:
		if v.num == math.Trunc(v.num) && math.Abs(v.num) <= maxSafeInteger {
			return stackText(strconv.AppendInt(buf[:0], int64(v.num), 10)), true
		}
	case KindUnusable:
		return v.text, v.isLongInteger()
	}
	return "", false
}

func boolText(b bool) string {
	if b {
		return "true"
	}
	return "false"
}
