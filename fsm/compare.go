package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// Comparison is what two environments declare differently. Only meaning counts: the places that splits keep in each
// environment do not, and what is archived is absent.
type Comparison struct {
	Entries        []ItemDiff // by key, then kind
	Unchanged      int
	SourceRevision uint64 // of the last change of a declaration there
	TargetRevision uint64
}

// ItemDiff is one difference.
type ItemDiff struct {
	Kind   ItemKind
	Key    string
	Change ChangeType
	Source []byte // canonical JSON; nil when it is absent there
	Target []byte
}

// ItemKind tells items apart as people do: a config is stored like a flag.
type ItemKind string

// The kinds of items.
const (
	ItemFlag    ItemKind = "flag"
	ItemConfig  ItemKind = "config"
	ItemSegment ItemKind = "segment"
)

// ChangeType is what a promotion does to an item of the target.
type ChangeType string

// The types of changes.
const (
	ChangeAdded    ChangeType = "added"    // in the source only
	ChangeModified ChangeType = "modified" // in both, with another meaning
	ChangeRemoved  ChangeType = "removed"  // in the target only
)

// Compare says what a promotion of everything from source would change in target. Compare(b, a) mirrors Compare(a, b).
func Compare(source, target *Environment) *Comparison {
	c := comparer{source: source, target: target}
	steps, unchanged := c.all()
	out := &Comparison{Unchanged: unchanged, SourceRevision: source.declaredAt, TargetRevision: target.declaredAt}
	for i := range steps {
		out.Entries = append(out.Entries, steps[i].entry())
	}
	slices.SortFunc(out.Entries, func(a, b ItemDiff) int { return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Kind, b.Kind)) })
	return out
}

// stepItem is one item on its way: source is nil for one that is removed, target for one that was never there. A target
// that is archived stands here too, because it is what will be changed.
type stepItem struct {
	kind           ObjectKind
	key            string
	change         ChangeType
	source, target *item
}

// compare is the order in which promotions keep their steps.
func (s stepItem) compare(other stepItem) int {
	return cmp.Or(cmp.Compare(s.kind, other.kind), cmp.Compare(s.key, other.key))
}

// found is the digest of what the target has, zero for nothing.
func (s *stepItem) found() (d digest) {
	if s.target != nil {
		d = s.target.digest()
	}
	return d
}

func (s *stepItem) entry() ItemDiff {
	e := ItemDiff{Key: s.key, Change: s.change}
	if s.change != ChangeRemoved {
		e.Source = s.source.whole().Record
	}
	if s.change != ChangeAdded {
		e.Target = s.target.whole().Record
	}
	e.Kind = itemKind(s.kind, cmp.Or(s.source, s.target))
	return e
}

// itemKind tells configs from flags, which are stored alike: only the record says which one it is.
func itemKind(kind ObjectKind, it *item) ItemKind {
	if kind == ObjectSegment {
		return ItemSegment
	}
	if k, _ := headOf(it.Record); string(k) == string(evaluator.KindConfig) {
		return ItemConfig
	}
	return ItemFlag
}

// comparer walks two environments.
type comparer struct {
	source, target *Environment
}

// all compares everything, in the order of kind and key. One walk through the source finds what was added or modified. The target
// is walked only if it has items that the first walk did not meet.
func (c *comparer) all() (steps []stepItem, unchanged int) {
	for _, kind := range []ObjectKind{ObjectFlag, ObjectSegment} {
		from, met, target := len(steps), 0, c.target.table(kind)
		c.source.table(kind).All(func(place string, it *item, _ uint64) bool {
			other, ok := target.Get(place)
			if ok && other.Key == it.Key {
				met++
			} else {
				other = nil
			}
			if s, differs := between(kind, it.Key, it, other); differs {
				steps = append(steps, s)
			} else if s.source != nil {
				unchanged++
			}
			return true
		})
		if met < target.Len() {
			steps = c.missing(kind, steps)
		}
		slices.SortFunc(steps[from:], func(a, b stepItem) int { return cmp.Compare(a.key, b.key) })
	}
	return steps, unchanged
}

// missing adds what the target has and the source does not.
func (c *comparer) missing(kind ObjectKind, steps []stepItem) []stepItem {
	c.target.table(kind).All(func(_ string, it *item, _ uint64) bool {
		if _, met := c.source.item(kind, it.Key); !met {
			if s, differs := between(kind, it.Key, nil, it); differs {
				steps = append(steps, s)
			}
		}
		return true
	})
	return steps
}

// between compares an item of the source with that of the target, nil where there is none.
func between(kind ObjectKind, key string, source, target *item) (s stepItem, differs bool) {
	s = stepItem{kind: kind, key: key, change: ChangeModified, source: source, target: target}
	if source == nil || absent(kind, source) {
		s.source, s.change = nil, ChangeRemoved
		return s, target != nil && !absent(kind, target)
	}
	if target == nil || absent(kind, target) {
		s.change = ChangeAdded
		return s, true
	}
	return s, !sameMeaning(kind, source, target)
}

// absent tells whether an item that is stored counts as not being there.
func absent(kind ObjectKind, it *item) bool { return kind == ObjectFlag && it.form().archived }

// archivedRecord reads one member of a flag's record. Inside a text quotes are escaped, so what is not found is not
// there; what is found may belong to a value, and only decoding tells.
func archivedRecord(record []byte) bool {
	if !bytes.Contains(record, []byte(`"archived":true`)) {
		return false
	}
	f, err := evaluator.FlagOf(record) // an error: it is a segment, which never is
	return err == nil && f.Archived
}

// sameMeaning compares declarations without the ranges of their splits, the cheapest test first: digests, then bytes, and only
// then decoded flags. Records are canonical: without ranges, other bytes are another meaning.
func sameMeaning(kind ObjectKind, a, b *item) bool {
	if a.digest() == b.digest() {
		return true
	}
	if kind == ObjectSegment || !a.form().ranges || !b.form().ranges {
		return false
	}
	if !bytes.Equal(cutRanges(a.Record), cutRanges(b.Record)) {
		return false
	}
	return bytes.Equal(withoutRanges(a.Flag()).Canonical(), withoutRanges(b.Flag()).Canonical())
}

// sameServes tells whether two flags have the same rules and default, which end every record. What looks like their begin
// in a value stands before it, and then more is compared.
func sameServes(a, b []byte) bool {
	for _, begin := range []string{`,"rules":[`, `,"default":{`} {
		i, j := bytes.Index(a, []byte(begin)), bytes.Index(b, []byte(begin))
		if i >= 0 || j >= 0 {
			return i >= 0 && j >= 0 && bytes.Equal(a[i:], b[j:])
		}
	}
	return false
}

// cutRanges takes out every list called ranges: those of splits, in which no text has a bracket, and what looks like one in
// a value. Records that differ without them differ in meaning, and nothing has to be decoded to tell.
func cutRanges(record []byte) []byte {
	out := make([]byte, 0, len(record))
	for {
		before, rest, found := bytes.Cut(record, []byte(rangesMember))
		out = append(out, before...)
		if !found {
			return out
		}
		record = rest[bytes.IndexByte(rest, ']')+1:]
	}
}

// rangesMember begins the places of a split in a canonical record.
const rangesMember = `"ranges":[`

func hasRanges(record []byte) bool { return bytes.Contains(record, []byte(rangesMember)) }

// withoutRanges opens the places of every split, as a declaration written by hand would.
func withoutRanges(f *evaluator.Flag) *evaluator.Flag {
	open := func(s *evaluator.Split) *evaluator.Split {
		if s == nil {
			return nil
		}
		opened := *s
		opened.Ranges = nil
		return &opened
	}
	out := *f
	out.Rules = slices.Clone(f.Rules)
	for i := range out.Rules {
		out.Rules[i].Then.Split = open(out.Rules[i].Then.Split)
	}
	if f.Default != nil {
		serve := *f.Default
		serve.Split = open(serve.Split)
		out.Default = &serve
	}
	return &out
}

// Meaning is the record of an item as a comparison shows it: without its key and without what is derived.
func (e ItemDiff) Meaning(record []byte) []byte {
	if record == nil || e.Kind == ItemSegment {
		return record
	}
	if !hasRanges(record) {
		return record
	}
	return withoutRanges(mustDecode(evaluator.FlagOf(record))).Canonical()
}

// headOf reads kind and type of a flag's record, which stand behind its key in every canonical form.
func headOf(record []byte) (kind, valueType []byte) {
	_, rest := leading(record, `"key":"`)
	if kind, rest = leading(rest, `"kind":"`); kind == nil {
		kind = plainKind
	}
	valueType, _ = leading(rest, `"type":"`)
	return kind, valueType
}

var plainKind = []byte(evaluator.KindFlag)

// leading reads the text of a member if it is the next one; none of those asked for is ever escaped.
func leading(record []byte, member string) (text, rest []byte) {
	if !bytes.HasPrefix(record[1:], []byte(member)) {
		return nil, record
	}
	after := record[1+len(member):]
	end := bytes.IndexByte(after, '"')
	return after[:end], after[end+1:]
}

// sameHead tells whether two flags are of one kind and type, which never change.
func sameHead(a, b []byte) bool {
	kind, valueType := headOf(a)
	k, v := headOf(b)
	return bytes.Equal(k, kind) && bytes.Equal(v, valueType)
}
