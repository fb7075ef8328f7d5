package archive

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"os"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
)

// eventSet is a bitmap over the events of one segment. Bit 0 is the segment's first event.
type eventSet []uint64

func newEventSet(n int) eventSet { return make(eventSet, (n+63)/64) }

func (s eventSet) put(event uint64) {
	if int(event/64) < len(s) {
		s[event/64] |= 1 << (event % 64)
	}
}

// intersect removes the events that are not in o.
func (s eventSet) intersect(o eventSet) {
	for i := range s {
		s[i] &= o[i]
	}
}

// highestBelow returns the greatest member less than n, or -1.
func (s eventSet) highestBelow(n int) int {
	for i := min((n-1)/64, len(s)-1); i >= 0 && n > 0; i-- {
		word := s[i]
		if i == n/64 {
			word &= 1<<(n%64) - 1
		}
		if word != 0 {
			return 64*i + 63 - bits.LeadingZeros64(word)
		}
	}
	return -1
}

// Find returns up to limit events that match the filter, newest first. If before is not 0, only events with a lower sequence number are
// returned. An unreadable event causes an error that names its file.
func (a *Archive) Find(want model.AuditFilter, before uint64, limit int) ([]model.Written, error) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	if a.closed {
		return nil, ErrClosed
	}
	if before == 0 {
		before = a.head + 1
	}
	var out []model.Written
	for i := len(a.segments) - 1; i >= 0 && len(out) < limit; i-- {
		s := a.segments[i]
		if s.count == 0 || s.first >= before || s.until < want.From || want.Until > 0 && s.from >= want.Until {
			continue
		}
		var err error
		if out, err = a.findInSegment(s, want, before, limit, out); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// segmentIndex is the index of a segment, on disk or in memory.
type segmentIndex interface {
	// markMatches adds to set the events of the term that equals prefix if exact is set, and otherwise those of every term that starts with
	// prefix and whose remainder is accepted.
	markMatches(set eventSet, prefix string, exact bool, accept func(text string) bool) error
	offset(event int) (int64, error)
}

// findInSegment appends a segment's matching events to out, newest first. The index does not cover every filter field, so each candidate is
// read and checked.
func (a *Archive) findInSegment(
	s *segment, want model.AuditFilter, before uint64, limit int, out []model.Written,
) (found []model.Written, err error) {
	var terms segmentIndex = a.live
	if a.live == nil || s != a.last() {
		x, err := a.openVerifiedIndex(s)
		if err != nil {
			return nil, err
		}
		defer x.f.Close() //nolint:errcheck // only read
		terms = x
	}
	set, err := findCandidates(terms, s.count, want)
	if err != nil {
		return nil, err
	}
	f, err := os.Open(s.path)
	if err != nil {
		return nil, fmt.Errorf("archive: %w", err)
	}
	defer f.Close() //nolint:errcheck // only read
	for event := set.highestBelow(int(min(before-s.first, uint64(s.count)))); event >= 0 &&
		len(out) < limit; event = set.highestBelow(event) {
		at, err := terms.offset(event)
		if err != nil {
			return nil, wrapEventError(s.path, s.first+uint64(event), err)
		}
		w, err := readAt(f, at)
		if err == nil && w.Seq != s.first+uint64(event) {
			err = fmt.Errorf("found event %d at its offset", w.Seq)
		}
		if err != nil {
			return nil, wrapEventError(s.path, s.first+uint64(event), err)
		}
		if want.Bare {
			w.Record = nil
		}
		if want.Matches(&w.Audit) {
			out = append(out, w)
		}
	}
	return out, nil
}

// findCandidates returns the events that contain every indexed term of the filter.
func findCandidates(terms segmentIndex, events int, want model.AuditFilter) (eventSet, error) {
	set := newEventSet(events)
	if err := terms.markMatches(set, string(termTenant), false, want.IncludesTenant); err != nil {
		return nil, err
	}
	for _, t := range []struct {
		kind byte
		text string
	}{
		{termEnvironment, want.Environment},
		{termTarget, want.Target},
		{termUser, want.User},
		{termCorrelation, want.Correlation},
		{termVerb, want.Verb},
	} {
		if t.text == "" {
			continue
		}
		one := newEventSet(events)
		if err := terms.markMatches(one, string(t.kind)+t.text, true, nil); err != nil {
			return nil, err
		}
		set.intersect(one)
	}
	if want.KeyPattern == "" {
		return set, nil
	}
	one := newEventSet(events)
	// A target is a kind and a key, such as flag/checkout.
	keys := func(target string) bool {
		_, key, _ := strings.Cut(target, "/")
		return model.MatchKey(want.KeyPattern, key)
	}
	if err := terms.markMatches(one, string(termTarget), false, keys); err != nil {
		return nil, err
	}
	set.intersect(one)
	return set, nil
}

// markMatches implements segmentIndex. Terms are sorted, so those with a common prefix are adjacent.
func (idx *index) markMatches(set eventSet, prefix string, exact bool, accept func(string) bool) error {
	// A prefix visits many terms, an exact search only one.
	chunk := 512
	if exact {
		chunk = 1
	}
	return idx.visitTerms(prefix, chunk, func(text string, list func() ([]byte, error)) (bool, error) {
		rest, ok := strings.CutPrefix(text, prefix)
		if !ok || exact && rest != "" {
			return false, nil
		}
		if !exact && !accept(rest) {
			return true, nil
		}
		b, err := list()
		event := uint64(0)
		for len(b) > 0 && err == nil {
			// The list is delta-encoded.
			step, n := binary.Uvarint(b)
			if n <= 0 {
				return false, errors.New("archive: " + idx.f.Name() + " contains a malformed posting list")
			}
			event += step
			set.put(event)
			b = b[n:]
		}
		return !exact, err
	})
}

// markMatches implements segmentIndex. The in-memory terms are unordered, so a prefix search scans all of them.
func (p *postings) markMatches(set eventSet, prefix string, exact bool, accept func(string) bool) error {
	mark := func(list []uint32) {
		for _, event := range list {
			set.put(uint64(event))
		}
	}
	if exact {
		mark(p.terms[prefix])
		return nil
	}
	for text, list := range p.terms {
		if rest, ok := strings.CutPrefix(text, prefix); ok && accept(rest) {
			mark(list)
		}
	}
	return nil
}

func (p *postings) offset(event int) (int64, error) { return int64(p.offsets[event]), nil }
