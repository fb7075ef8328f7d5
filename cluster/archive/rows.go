package archive

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sort"

	"github.com/hoistflags/hoist/fsm/model"
)

// AuditEvents returns the events after the given sequence number, oldest first, skipping over gaps. It stops at limit events or at
// approximately the given number of bytes.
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
		r, err := a.openSegment(s)
		if err != nil {
			return nil, err
		}
		defer r.close()
		for seq := max(after+1, s.first); seq <= s.end() && len(out) < limit && bytes > 0; seq++ {
			w, size, err := r.read(int(seq - s.first))
			if err != nil {
				return nil, err
			}
			out, bytes = append(out, w), bytes-int(size)
		}
	}
	return out, nil
}

// offsetOf returns the offset of an event in its segment file.
func (a *Archive) offsetOf(s *segment, event int) (int64, error) {
	r, err := a.openSegment(s)
	if err != nil {
		return 0, err
	}
	defer r.close()
	return r.terms.offset(event)
}

// segmentReader reads the events of a segment by their numbers. The caller holds Archive.mu.
type segmentReader struct {
	segment *segment
	terms   segmentIndex
	file    *os.File // nil until the first read
	in      *bufio.Reader
	next    int // the event at which in is positioned
}

// readBufferBytes holds a few ordinary events. Most searches read only one at each offset.
const readBufferBytes = 4 << 10

func (a *Archive) openSegment(s *segment) (*segmentReader, error) {
	if a.live != nil && s == a.last() {
		return &segmentReader{segment: s, terms: a.live}, nil
	}
	x, err := a.openVerifiedIndex(s)
	return &segmentReader{segment: s, terms: x}, err
}

// read returns an event and its size on disk. An error names the file and the event.
func (r *segmentReader) read(event int) (w model.Written, size int64, err error) {
	seq := r.segment.first + uint64(event)
	if r.file == nil || event != r.next {
		err = r.seek(event)
	}
	if err == nil {
		w, size, err = readEvent(r.in)
	}
	switch {
	case errors.Is(err, io.EOF):
		err = errTorn
	case err == nil && w.Seq != seq:
		err = fmt.Errorf("found event %d at its offset", w.Seq)
	}
	if err != nil {
		r.next = -1 // the position in the file is unknown
		return w, 0, wrapEventError(r.segment.path, seq, err)
	}
	r.next = event + 1
	return w, size, nil
}

func (r *segmentReader) seek(event int) error {
	at, err := r.terms.offset(event)
	if err != nil {
		return err
	}
	if r.file == nil {
		r.file, err = os.Open(r.segment.path)
		if err != nil {
			return err
		}
		r.in = bufio.NewReaderSize(nil, readBufferBytes)
	}
	r.in.Reset(io.NewSectionReader(r.file, at, math.MaxInt64-at))
	return nil
}

// close ignores errors, because the files were only read.
func (r *segmentReader) close() {
	if r.file != nil {
		_ = r.file.Close()
	}
	if x, isFile := r.terms.(*index); isFile {
		_ = x.f.Close()
	}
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
