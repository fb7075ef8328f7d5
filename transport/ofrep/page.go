package ofrep

import (
	"sync"
	"sync/atomic"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/metrics"
	"github.com/hoistflags/hoist/transport/source"
)

// bulkPage is what all bulk answers of one snapshot and visibility share: the text of the flags whose answer does not depend on the
// context, joined, and between them every answer that the others can give. Answering is then choosing and copying.
type bulkPage struct {
	snapshot *evaluator.Snapshot
	pieces   []bulkPiece
	tail     []byte        // after the last piece
	fixed    metrics.Tally // of the flags whose text is joined
	size     int
	tooLarge bool // nothing was kept
}

// bulkPiece is text, and a flag that has to be evaluated behind it.
type bulkPiece struct {
	text    []byte
	flag    *evaluator.Compiled
	answers []bulkAnswer
}

// bulkAnswer is one answer of a flag, with the comma before it.
type bulkAnswer struct {
	result *evaluator.Result
	text   []byte
	count  int  // index of its counter in metrics.Counters
	driven bool // by a rollout or a kill: it has a label
}

// maxBulkPage bounds the text of a page. An environment that has more is evaluated flag by flag.
const maxBulkPage = 4 << 20

// newBulkPage renders a snapshot as v sees it. Flags with one possible answer become text; at each of the others the text is cut,
// and all answers that it can give are rendered beside it.
func newBulkPage(s *evaluator.Snapshot, v caller) *bulkPage {
	p := &bulkPage{snapshot: s}
	var text []byte
	first := true
	for _, flag := range s.Flags() {
		if !v.Sees(flag) {
			continue
		}
		if fixed := flag.Constant(); fixed != nil && fixed.Label == "" { // one with a label is counted by what controls it
			text = appendBulkItem(text, first, flag, fixed, s, v)
			p.fixed[metrics.Counted(fixed.Reason, fixed.ErrorCode)]++
		} else {
			piece := bulkPiece{text: text, flag: flag}
			for _, r := range flag.Outcomes() {
				one := appendBulkItem(nil, first, flag, r, s, v)
				piece.answers = append(piece.answers, bulkAnswer{r, one, metrics.Counted(r.Reason, r.ErrorCode), r.Label != ""})
				p.size += len(one)
			}
			p.size += len(text)
			p.pieces, text = append(p.pieces, piece), nil
		}
		first = false
		if p.size+len(text) > maxBulkPage {
			return &bulkPage{snapshot: s, tooLarge: true}
		}
	}
	p.tail = text
	return p
}

// appendBulkItem appends one member of "flags", after a comma unless it is the first.
func appendBulkItem(dst []byte, first bool, flag *evaluator.Compiled, r *evaluator.Result, s *evaluator.Snapshot, v caller) []byte {
	if !first {
		dst = append(dst, ',')
	}
	shown := v.Shown(*r)
	if shown.ErrorCode != "" {
		return appendFailure(dst, flag.Key(), shown.ErrorCode, source.EvaluationDetail(shown))
	}
	_, revision, _ := s.Flag(flag.Key())
	return appendEvaluation(dst, flag, &shown, revision)
}

// append appends the members of "flags" for a context, and counts.
func (b *bulkPage) append(dst []byte, p *source.Place, c *evaluator.Context) []byte {
	counts := b.fixed
	for i := range b.pieces {
		piece := &b.pieces[i]
		dst = append(dst, piece.text...)
		r := b.snapshot.Outcome(piece.flag, c)
		// Outcome returns one of the pointers that Outcomes listed, so comparing pointers finds the text.
		for j := range piece.answers {
			if a := &piece.answers[j]; a.result == r {
				dst = append(dst, a.text...)
				counts[a.count]++
				if a.driven {
					p.Cohort.Count(p.Scope, piece.flag.Key(), r)
				}
				break
			}
		}
	}
	p.Counts[metrics.OFREP].Add(&counts)
	return append(dst, b.tail...)
}

// appendOneByOne is append without a page.
func appendOneByOne(dst []byte, p *source.Place, s *evaluator.Snapshot, v caller, c *evaluator.Context) []byte {
	var counts metrics.Tally
	first := true
	for _, flag := range s.Flags() {
		if !v.Sees(flag) {
			continue
		}
		r := s.Outcome(flag, c)
		dst = appendBulkItem(dst, first, flag, r, s, v)
		first = false
		counts[metrics.Counted(r.Reason, r.ErrorCode)]++
		p.Cohort.Count(p.Scope, flag.Key(), r)
	}
	p.Counts[metrics.OFREP].Add(&counts)
	return dst
}

// bulkPages makes the page of an environment's newest snapshot, for one visibility, when that is asked for a second time: a page costs more
// than an answer, and where every write is followed by one question it would never be used again.
type bulkPages struct {
	page   atomic.Pointer[bulkPage]           // of the newest snapshot that was asked for twice; nil: none yet
	asked  atomic.Pointer[evaluator.Snapshot] // last, without a page
	making sync.Mutex
}

// page returns what v sees of s, nil when there is no page yet or it would be too large.
func (o *Handler) page(p *source.Place, s *evaluator.Snapshot, v caller) *bulkPage {
	held, ok := p.Cache.Load(o)
	if !ok {
		held, _ = p.Cache.LoadOrStore(o, new([2]bulkPages)) // for those who see everything, and for client tokens
	}
	both := held.(*[2]bulkPages)
	if v.Client {
		return both[1].of(s, v)
	}
	return both[0].of(s, v)
}

// of returns the page of a snapshot. While one request makes it, the others do not wait: they evaluate flag by flag.
func (b *bulkPages) of(s *evaluator.Snapshot, v caller) *bulkPage {
	p := b.page.Load()
	if p == nil || p.snapshot != s {
		if b.asked.Swap(s) != s || !b.making.TryLock() {
			return nil
		}
		defer b.making.Unlock()
		p = newBulkPage(s, v)
		b.page.Store(p)
	}
	if p.tooLarge {
		return nil
	}
	return p
}
