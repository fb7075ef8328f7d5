package exposure

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// Lists makes the conditions for lists of keys. A long list is one opaque fact, which its content names.
type Lists struct {
	*Builder
	MaxListed int // the length up to which a list is tested key by key

	keepsSalts bool                   // the salts of rollouts and experiments are not replaced by placeholders
	isCoarse   bool                   // the plain clauses of a rule are one fact
	thresholds map[string][]threshold // by the name of their clause without its value; nil if thresholds imply nothing

	decoded map[*evaluator.CompiledSegment]*evaluator.Segment // with sorted lists
	paired  map[[2]*evaluator.CompiledSegment]segmentLists
}

// segmentLists is a segment whose lists are conditions.
type segmentLists struct {
	included, excluded Diagram
	rules              []evaluator.SegmentRule
}

// NewLists returns an empty builder that tests lists of up to maxListed keys one by one.
func NewLists(maxListed int) *Lists {
	return &Lists{Builder: newBuilder(), MaxListed: maxListed,
		decoded: map[*evaluator.CompiledSegment]*evaluator.Segment{}, paired: map[[2]*evaluator.CompiledSegment]segmentLists{}}
}

// listed returns the condition that an attribute is one of the keys.
func (l *Lists) listed(attribute string, keys []string) Diagram {
	if len(keys) <= l.MaxListed {
		return l.oneOf(attribute, keys)
	}
	if !slices.IsSorted(keys) {
		keys = slices.Sorted(slices.Values(keys))
	}
	h := sha256.New()
	var buffer []byte
	for _, key := range keys {
		buffer = append(append(buffer[:0], key...), 0xff) // a byte that UTF-8 does not have
		h.Write(buffer)
	}
	return l.fact(attribute + " in " + base64.RawURLEncoding.EncodeToString(h.Sum(nil)))
}

// listsOf returns the lists of a segment. other is the segment on the other side of the request, or nil.
func (l *Lists) listsOf(own, other *evaluator.CompiledSegment) segmentLists {
	pair := [2]*evaluator.CompiledSegment{own, other}
	if known, ok := l.paired[pair]; ok {
		return known
	}
	s, counterpart := l.decode(own), l.decode(cmp.Or(other, own))
	if s.By != counterpart.By {
		counterpart = s
	}
	l.paired[pair] = segmentLists{l.edited(s.By, s.Include, counterpart.Include), l.edited(s.By, s.Exclude, counterpart.Exclude), s.Rules}
	return l.paired[pair]
}

// edited is listed for a sorted list that the request may edit. The keys that both sides have are a list of their own, so the two sides
// differ in exactly the edited keys, however long the list is.
func (l *Lists) edited(attribute string, own, other []string) Diagram {
	if max(len(own), len(other)) <= l.MaxListed {
		return l.oneOf(attribute, own)
	}
	var common, added, removed []string
	for len(own) > 0 && len(other) > 0 {
		switch strings.Compare(own[0], other[0]) {
		case 0:
			common, own, other = append(common, own[0]), own[1:], other[1:]
		case -1:
			added, own = append(added, own[0]), own[1:]
		default:
			removed, other = append(removed, other[0]), other[1:]
		}
	}
	kept := l.Combine(Unless, l.listed(attribute, common), l.listed(attribute, append(removed, other...)))
	return l.Combine(OrElse, l.listed(attribute, append(added, own...)), kept)
}

func (l *Lists) decode(compiled *evaluator.CompiledSegment) *evaluator.Segment {
	if s := l.decoded[compiled]; s != nil {
		return s
	}
	s, err := evaluator.SegmentOf(compiled.Record())
	if err != nil {
		l.HasFailed, s = true, &evaluator.Segment{}
	}
	slices.Sort(s.Include)
	slices.Sort(s.Exclude)
	s.By, s.Include, s.Exclude = cmp.Or(s.By, targetingKey), slices.Compact(s.Include), slices.Compact(s.Exclude)
	l.decoded[compiled] = s
	return s
}

// shortened replaces a long name with its hash.
func shortened(name string) string {
	const maxBytes = 80
	if len(name) <= maxBytes {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	return "#" + base64.RawURLEncoding.EncodeToString(sum[:])
}

// WithCommonKeys returns a snapshot whose long segments list only the keys that all versions of them have. As the other side of each
// version, it leaves exactly the edited keys to be compared.
func (l *Lists) WithCommonKeys(all []*evaluator.Snapshot) *evaluator.Snapshot {
	changes := evaluator.Changes{Revision: all[0].Revision() + 1}
	for _, first := range all[0].Segments() {
		var versions []*evaluator.CompiledSegment
		for _, s := range all {
			if own, _, ok := s.Segment(first.Key()); ok && !slices.Contains(versions, own) {
				versions = append(versions, own)
			}
		}
		if len(versions) == 1 {
			continue
		}
		common := *l.decode(first)
		for _, other := range versions[1:] {
			common.Include = intersect(common.Include, l.decode(other).Include)
			common.Exclude = intersect(common.Exclude, l.decode(other).Exclude)
		}
		compiled, err := evaluator.CompileSegment(&common)
		if err != nil {
			l.HasFailed = true
			continue
		}
		changes.Segments = append(changes.Segments, compiled)
	}
	return all[0].With(changes)
}

// intersect returns the keys that two sorted lists share.
func intersect(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(key string) bool {
		_, found := slices.BinarySearch(b, key)
		return !found
	})
}
