package archive

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math/bits"
	"slices"
	"sort"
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

// unite adds the events of o.
func (s eventSet) unite(o eventSet) {
	for i := range s {
		s[i] |= o[i]
	}
}

func (s eventSet) has(event int) bool { return s[event/64]&(1<<(event%64)) != 0 }

func (s eventSet) isEmpty() bool { return s.highestBelow(64*len(s)) < 0 }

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

// Select returns the events after a sequence number that match any of the filters, oldest first. scanned is the last event that the result
// covers. It stops at the end of a segment, or at approximately the given number of bytes. If the event that follows after is missing,
// scanned equals after.
func (a *Archive) Select(filters []model.AuditFilter, after uint64, bytes int) (events []model.Written, scanned uint64, err error) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	if a.closed {
		return nil, after, ErrClosed
	}
	at := slices.IndexFunc(a.segments, func(s *segment) bool { return s.count > 0 && s.first <= after+1 && after < s.end() })
	if at < 0 {
		return nil, after, nil
	}
	s := a.segments[at]
	r, err := a.openSegment(s)
	if err != nil {
		return nil, after, err
	}
	defer r.close()
	set := newEventSet(s.count)
	for _, want := range filters {
		candidates, err := findCandidates(r.terms, s.count, want)
		if err != nil {
			return nil, after, err
		}
		set.unite(candidates)
	}
	for scanned = after; scanned < s.end() && bytes > 0; scanned++ {
		event := int(scanned + 1 - s.first)
		if !set.has(event) {
			continue
		}
		w, size, err := r.read(event)
		if err != nil {
			return nil, after, err
		}
		if slices.ContainsFunc(filters, func(want model.AuditFilter) bool { return want.Matches(&w.Audit) }) {
			events, bytes = append(events, w), bytes-int(size)
		}
	}
	return events, scanned, nil
}

// segmentIndex is the index of a segment, on disk or in memory.
type segmentIndex interface {
	// markMatches adds to set the events of the term that equals prefix if exact is set, and otherwise those of every term that starts with
	// prefix and whose remainder is accepted.
	markMatches(set eventSet, prefix string, exact bool, accept func(text string) bool) error
	has(term string) (bool, error)
	offset(event int) (int64, error)
}

// findInSegment appends a segment's matching events to out, newest first. The index does not cover every filter field, so each candidate is
// read and checked.
func (a *Archive) findInSegment(
	s *segment, want model.AuditFilter, before uint64, limit int, out []model.Written,
) (found []model.Written, err error) {
	r, err := a.openSegment(s)
	if err != nil {
		return nil, err
	}
	defer r.close()
	set, err := findCandidates(r.terms, s.count, want)
	if err != nil {
		return nil, err
	}
	end := int(min(before-s.first, uint64(s.count)))
	if want.Below > 0 {
		end = r.firstFromRevision(set, end, want.Below)
	}
	for event := set.highestBelow(end); event >= 0 && len(out) < limit; event = set.highestBelow(event) {
		w, _, err := r.read(event)
		if err != nil {
			return nil, err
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

// firstFromRevision returns the first event of a set that has at least the given revision, or end if none before end has. An unreadable
// event counts as older, so that the caller gets its error only if it needs that event.
func (r *segmentReader) firstFromRevision(set eventSet, end int, revision uint64) int {
	isReached := func(position int) bool {
		event := set.highestBelow(position + 1)
		if event < 0 {
			return false
		}
		w, _, err := r.read(event)
		return err == nil && w.Index >= revision
	}
	if !isReached(end - 1) {
		return end
	}
	return sort.Search(end, isReached)
}

// findCandidates returns the events that contain every indexed term of the filter. It begins with the terms that few events have, because
// an empty result makes the long lists of the others unnecessary.
func findCandidates(terms segmentIndex, events int, want model.AuditFilter) (set eventSet, err error) {
	narrow := func(mark func(eventSet) error) {
		if err != nil || set != nil && set.isEmpty() {
			return
		}
		one := newEventSet(events)
		err = mark(one)
		if set != nil {
			one.intersect(set)
		}
		set = one
	}
	narrowToTerm := func(kind byte, text string) {
		if text != "" {
			narrow(func(one eventSet) error { return terms.markMatches(one, string(kind)+text, true, nil) })
		}
	}
	if want.ReleasesOf != "" {
		narrow(func(one eventSet) error { return markReleases(terms, one, events, want.ReleasesOf) })
	}
	narrowToTerm(termTarget, want.Target)
	narrowToTerm(termCorrelation, want.Correlation)
	narrowToTerm(termVerb, want.Verb)
	if want.User != "" {
		narrow(func(one eventSet) error { return terms.markMatches(one, string(termUser), false, want.NamesUser) })
	}
	narrowToTerm(termEnvironment, want.Environment)
	narrow(func(one eventSet) error {
		return terms.markMatches(one, string(termTenant), false, want.IncludesTenant)
	})
	if want.KeyPattern != "" {
		keys := func(target string) bool { // a target is a kind and a key, such as flag/checkout
			_, key, _ := strings.Cut(target, "/")
			return model.MatchKey(want.KeyPattern, key)
		}
		narrow(func(one eventSet) error { return terms.markMatches(one, string(termTarget), false, keys) })
	}
	return set, err
}

// markReleases adds the events of model.AuditFilter.ReleasesOf to set, or all events if the index lacks those terms.
func markReleases(terms segmentIndex, set eventSet, events int, flag string) error {
	isIndexed, err := terms.has(termHasReleases)
	if isIndexed {
		return cmp.Or(terms.markMatches(set, string(termRelease)+flag, true, nil), terms.markMatches(set, string(termRelease), true, nil))
	}
	for event := range uint64(events) {
		set.put(event)
	}
	return err
}

func (idx *index) has(term string) (found bool, err error) {
	err = idx.visitTerms(term, 1, func(text string, _ func() ([]byte, error)) (bool, error) {
		found = text == term
		return false, nil
	})
	return found, err
}

func (p *postings) has(term string) (bool, error) {
	_, found := p.terms[term]
	return found, nil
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
