package archive

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sort"

	"github.com/hoistflags/hoist/fsm/model"
)

// AuditEvents returns the events after the given sequence number, oldest first, skipping over gaps. It stops at limit events or at
// approximately
// the given number of bytes.
func (a *Archive) AuditEvents(after uint64, limit, bytes int) ([]model.Written, error) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	if a.closed {
		return nil, ErrClosed
	}
	var out []model.Written
	from := sort.Search(len(a.segments), func(i int) bool { return a.segments[i].end() > after })
	for i := from; i < len(a.segments) && len(out) < limit && bytes > 0; i++ {
		s := a.segments[i]
		if s.count == 0 {
			continue
		}
		seq := max(after+1, s.first)
		at, err := a.offsetOf(s, int(seq-s.first))
		if err != nil {
			return nil, wrapEventError(s.path, seq, err)
		}
		if out, bytes, err = s.read(out, seq, at, limit, bytes); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// offsetOf returns the offset of an event in its segment file.
func (a *Archive) offsetOf(s *segment, event int) (int64, error) {
	if a.live != nil && s == a.last() {
		return a.live.offset(event)
	}
	x, err := a.openVerifiedIndex(s)
	if err != nil {
		return 0, err
	}
	at, err := x.offset(event)
	return at, errors.Join(err, x.f.Close())
}

// read appends the segment's events from seq onwards to out, and returns the remaining byte budget.
func (s *segment) read(out []model.Written, seq uint64, at int64, limit, bytes int) ([]model.Written, int, error) {
	f, err := os.Open(s.path)
	if err != nil {
		return nil, 0, fmt.Errorf("archive: %w", err)
	}
	defer f.Close() //nolint:errcheck // only read
	if _, err := f.Seek(at, 0); err != nil {
		return nil, 0, fmt.Errorf("archive: %w", err)
	}
	in := newReader(f)
	for ; seq <= s.end() && len(out) < limit && bytes > 0; seq++ {
		w, size, err := readEvent(in)
		if err == nil && w.Seq != seq {
			err = fmt.Errorf("found event %d at its offset", w.Seq)
		}
		if err != nil {
			return nil, 0, wrapEventError(s.path, seq, err)
		}
		out, bytes = append(out, w), bytes-int(size)
	}
	return out, bytes, nil
}

// Verify reads all events in dir and checks their hash chain. It writes nothing and is safe to run while the server does: a partially
// written last event is not reported.
func Verify(dir string) (model.AuditReport, error) {
	for {
		checkpoint, invalid := readCheckpoint(dir)
		report, err := verifyAfter(dir, checkpoint.Row)
		if invalid != nil {
			finding := model.AuditFinding{Seq: max(report.First, 1) - 1, Where: filepath.Join(dir, checkpointFile), Why: invalid.Error()}
			report.Findings = slices.Insert(report.Findings, 0, finding)
		}
		if now, _ := readCheckpoint(dir); now.Row.Seq == checkpoint.Row.Seq { // otherwise files expired while they were read
			return report, err
		}
	}
}

// verifyAfter checks the files that follow the newest expired event, whose Seq is 0 if there is none.
func verifyAfter(dir string, expired model.Audit) (model.AuditReport, error) {
	paths, err := listSegments(dir)
	if err != nil {
		return model.AuditReport{}, err
	}
	v := &verifier{hash: cmp.Or(expired.Hash, zeroHash), next: expired.Seq + 1,
		report: model.AuditReport{Expired: expired.Seq, ExpiredAt: expired.At, Last: expired.Seq, Hash: expired.Hash}}
	for i, path := range paths {
		if expired.Seq == 0 || path > segmentPath(dir, expired.Seq) {
			v.verifyFile(path, i == len(paths)-1)
		}
	}
	return v.report, nil
}

// Verify syncs this archive and verifies its directory.
func (a *Archive) Verify() (model.AuditReport, error) {
	if err := a.Sync(); err != nil {
		return model.AuditReport{}, err
	}
	return Verify(a.dir)
}

// verifier checks the hash chain across segment files.
type verifier struct {
	report model.AuditReport
	hash   string // hash of the previous event
	next   uint64 // expected sequence number; 0 if unknown
}

func (v *verifier) addFinding(seq uint64, path, why string) {
	v.report.Findings = append(v.report.Findings, model.AuditFinding{Seq: seq, Where: path, Why: why})
}

// verifyFile checks all events of one file. Only the last file may end in a partial event, because a server may be writing it.
func (v *verifier) verifyFile(path string, last bool) {
	began := false
	s, _, err := scan(path, func(_ int64, w model.Written) bool {
		if !began {
			began = true
			v.checkContinuity(path, w.Seq)
		}
		if err := model.VerifyAudit(v.hash, []model.Audit{w.Audit}); err != nil {
			v.addFinding(w.Seq, path, "the event or its predecessor was altered: the hash chain is broken")
		} else if w.Record != nil && model.RecordHash(w.Record) != w.After {
			v.addFinding(w.Seq, path, "the record stored with the event was altered")
		} else {
			v.report.Events++
		}
		v.hash, v.next = w.Hash, w.Seq+1
		v.report.Last, v.report.Hash = w.Seq, w.Hash
		return true
	})
	if err != nil && !(last && errors.Is(err, errTorn)) {
		v.addFinding(s.first+uint64(s.count), path, err.Error())
		v.next = 0 // the rest of the file cannot be checked
	}
}

// checkContinuity checks that a file continues the previous one, and reports a gap otherwise.
func (v *verifier) checkContinuity(path string, seq uint64) {
	if v.report.First == 0 {
		v.report.First = seq
	}
	if seq == v.next {
		return
	}
	s, _, _ := scan(path, func(int64, model.Written) bool { return false }) // read only the header; the caller verifies the events
	if v.next > 1 {
		v.addFinding(v.next, path, fmt.Sprintf("events %d to %d are missing", v.next, seq-1))
	}
	v.hash = s.previous
}
