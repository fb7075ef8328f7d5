package ofrep

import (
	"sync"
	"sync/atomic"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/metrics"
	"github.com/hoistflags/hoist/transport/source"
)

// bulkPage is a prerendered bulk response for one snapshot and visibility. It holds the concatenated JSON of the constant flags,
// interleaved with every possible result of the other flags. Serving it only requires selecting and copying.
type bulkPage struct {
	snapshot *evaluator.Snapshot
	pieces   []bulkPiece
	tail     []byte        // after the last piece
	fixed    metrics.Tally // counts for the constant flags
	size     int
	tooLarge bool // the page exceeded maxBulkPage and is empty
}

// bulkPiece is constant JSON followed by a flag that must be evaluated.
type bulkPiece struct {
	text    []byte
	flag    *evaluator.Compiled
	results []renderedResult
}

// renderedResult is the JSON of one possible result of a flag, including the leading comma.
type renderedResult struct {
	result   *evaluator.Result
	text     []byte
	count    int  // index of its counter in metrics.Counters
	labelled bool // the result comes from an override, such as a rollout or kill
}

// maxBulkPage limits the size of a page. Larger environments are rendered flag by flag.
const maxBulkPage = 4 << 20

// newBulkPage renders the flags of s that are visible to v. Each non-constant flag ends a piece and has all its possible results rendered.
func newBulkPage(s *evaluator.Snapshot, v caller) *bulkPage {
	p := &bulkPage{snapshot: s}
	var text []byte
	first := true
	for _, flag := range s.Flags() {
		if !v.Sees(flag) {
			continue
		}
		if fixed := flag.Constant(); fixed != nil && fixed.Label == "" { // labelled results need per-request cohort counting
			text = appendBulkItem(text, first, flag, fixed, s, v)
			p.fixed[metrics.Counted(fixed.Reason, fixed.ErrorCode)]++
		} else {
			piece := bulkPiece{text: text, flag: flag}
			for _, r := range flag.Outcomes() {
				one := appendBulkItem(nil, first, flag, r, s, v)
				piece.results = append(piece.results, renderedResult{r, one, metrics.Counted(r.Reason, r.ErrorCode), r.Label != ""})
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

// appendBulkItem appends one element of "flags", preceded by a comma unless it is the first.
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

// append appends the elements of "flags" for a context and updates the counters.
func (b *bulkPage) append(dst []byte, p *source.ServedEnvironment, c *evaluator.Context) []byte {
	counts := b.fixed
	for i := range b.pieces {
		piece := &b.pieces[i]
		dst = append(dst, piece.text...)
		r := b.snapshot.Outcome(piece.flag, c)
		// Outcome returns one of the pointers from Outcomes, so a pointer comparison finds the rendered result.
		for j := range piece.results {
			if a := &piece.results[j]; a.result == r {
				dst = append(dst, a.text...)
				counts[a.count]++
				if a.labelled {
					p.Cohort.Count(p.Scope, piece.flag.Key(), r)
				}
				break
			}
		}
	}
	p.Counts[metrics.OFREP].Add(&counts)
	return append(dst, b.tail...)
}

// appendOneByOne is like bulkPage.append but renders each flag directly.
func appendOneByOne(dst []byte, p *source.ServedEnvironment, s *evaluator.Snapshot, v caller, c *evaluator.Context) []byte {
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

// bulkPages caches the page of an environment's latest snapshot for one visibility. A page costs more than one response, so it is built
// only on the second request for a snapshot.
type bulkPages struct {
	page      atomic.Pointer[bulkPage]           // the latest page; nil until one is built
	requested atomic.Pointer[evaluator.Snapshot] // the last snapshot that was requested without a page
	building  sync.Mutex
}

// bulkPageFor returns the page of s for v, or nil if it is not built yet or is too large.
func (hd *Handler) bulkPageFor(p *source.ServedEnvironment, s *evaluator.Snapshot, v caller) *bulkPage {
	held, ok := p.Cache.Load(hd)
	if !ok {
		held, _ = p.Cache.LoadOrStore(hd, new([2]bulkPages)) // one for server tokens and one for client tokens
	}
	both := held.(*[2]bulkPages)
	if v.Client {
		return both[1].of(s, v)
	}
	return both[0].of(s, v)
}

// of returns the page of a snapshot. While one request builds it, others get nil and render flag by flag instead of waiting.
func (b *bulkPages) of(s *evaluator.Snapshot, v caller) *bulkPage {
	p := b.page.Load()
	if p == nil || p.snapshot != s {
		if b.requested.Swap(s) != s || !b.building.TryLock() {
			return nil
		}
		defer b.building.Unlock()
		p = newBulkPage(s, v)
		b.page.Store(p)
	}
	if p.tooLarge {
		return nil
	}
	return p
}
