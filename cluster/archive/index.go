package archive

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/atomicfile"
)

// An index file is an inverted index from terms to the events of one segment. Numbers are big endian.
//
//	summary     magic; event and term counts; byte sizes of the text and lists sections;
//	            first sequence number, previous hash, last hash; times of the first and last event;
//	            segment size; CRC-32C of the summary
//	offsets     for each event, its offset in the segment (4 bytes)
//	directory   for each term, the offsets of its text and its list (4 + 4 bytes), then the end offsets
//	text        the terms, sorted
//	lists       for each term, its event numbers as delta-encoded varints
//	checksum    CRC-32C of everything after the summary; absent in files of older releases
const (
	indexMagic  = "HOISTIX1"
	summarySize = len(indexMagic) + 4*4 + 8 + 32 + 32 + 8 + 8 + 8 + 4
)

// The first byte of a term identifies the indexed field.
const (
	termTenant      = 'n'
	termEnvironment = 'e'
	termTarget      = 't'
	termUser        = 'u'
	termCorrelation = 'c'
	termVerb        = 'v'
	termRelease     = 'r' // see releasedFlag
)

// termHasReleases is a term without events. The indexes of older releases lack it, as they lack termRelease.
const termHasReleases = "R"

// postings is the in-memory index of the active segment.
type postings struct {
	offsets []uint32            // offset of each event in the segment
	terms   map[string][]uint32 // sorted event numbers by term; a term is a field byte followed by the value
}

func newPostings() *postings { return &postings{terms: map[string][]uint32{termHasReleases: nil}} }

// add indexes the next event. Its signature matches the callback of scan.
func (p *postings) add(at int64, w model.Written) bool {
	event := uint32(len(p.offsets))
	p.offsets = append(p.offsets, uint32(at))
	for _, term := range termsOf(&w) {
		if list := p.terms[term]; len(list) == 0 || list[len(list)-1] != event {
			p.terms[term] = append(list, event)
		}
	}
	return true
}

// termsOf returns the index terms of an event. The tenant is included even if it is empty, because every search starts from it.
func termsOf(event *model.Written) []string {
	terms := make([]string, 0, 8)
	for _, t := range []struct {
		kind byte
		text string
	}{{termTenant, event.Tenant}, {termEnvironment, event.Environment}, {termTarget, event.Target}, {termUser, event.Actor.ID},
		{termUser, event.Actor.Email}, {termUser, event.Actor.Owner}, {termCorrelation, event.Correlation}, {termVerb, event.Verb}} {
		if t.text != "" || t.kind == termTenant {
			terms = append(terms, string(t.kind)+t.text)
		}
	}
	if flag, ok := releasedFlag(event); ok {
		terms = append(terms, string(termRelease)+flag)
	}
	return terms
}

// releasedFlag reports whether an event of a rollout or an experiment may start it or change overrides, and returns the flag concerned. The
// flag is empty if the event does not name it.
func releasedFlag(event *model.Written) (flag string, ok bool) {
	if !strings.HasPrefix(event.Target, model.OwnerRollout) && !strings.HasPrefix(event.Target, model.OwnerExperiment) ||
		!event.MayChangeOverrides() {
		return "", false
	}
	var change struct {
		Flag string `json:"flag"`
	}
	isRecorded := json.Unmarshal(event.Overrides, &change) == nil
	return change.Flag, change.Flag != "" || !isRecorded || strings.Contains(event.Verb, ".start")
}

// write atomically writes the index file of segment s.
func (p *postings) write(s *segment) error {
	names := slices.Sorted(maps.Keys(p.terms))
	var directory, text, lists []byte
	for _, name := range names {
		directory = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(directory, uint32(len(text))), uint32(len(lists)))
		text = append(text, name...)
		before := uint32(0)
		for _, event := range p.terms[name] {
			lists = binary.AppendUvarint(lists, uint64(event-before))
			before = event
		}
	}
	directory = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(directory, uint32(len(text))), uint32(len(lists)))
	b, err := s.encodeSummary(len(names), len(text), len(lists))
	if err != nil {
		return err
	}
	for _, at := range p.offsets {
		b = binary.BigEndian.AppendUint32(b, at)
	}
	b = append(append(append(b, directory...), text...), lists...)
	return writeFile(s.indexPath(), binary.BigEndian.AppendUint32(b, crc32.Checksum(b[summarySize:], castagnoli)))
}

// encodeSummary encodes the summary section of an index file.
func (s *segment) encodeSummary(terms, text, lists int) ([]byte, error) {
	previous, err := hex.DecodeString(s.previous)
	last, err2 := hex.DecodeString(s.last)
	if err := errors.Join(err, err2); err != nil {
		return nil, fmt.Errorf("archive: the hashes of %s: %w", s.path, err)
	}
	b := []byte(indexMagic)
	for _, n := range []int{s.count, terms, text, lists} {
		b = binary.BigEndian.AppendUint32(b, uint32(n))
	}
	b = append(append(binary.BigEndian.AppendUint64(b, s.first), previous...), last...)
	for _, n := range []int64{s.from, s.until, s.size} {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli)), nil
}

// writeFile replaces a file of the archive atomically.
func writeFile(path string, data []byte) error {
	if err := atomicfile.Write(path, data, atomicfile.Options{}); err != nil {
		return fmt.Errorf("archive: %w", err)
	}
	return nil
}

// index is an open index file.
type index struct {
	f                                           *os.File
	eventCount, termCount, textSize, listsSize  int   // event and term counts; byte sizes of the text and lists sections
	offsets, directory, textOffset, listsOffset int64 // file offsets of the offsets, directory, text and lists sections
	hasChecksum                                 bool  // the file ends with a checksum
}

// openIndex opens the index of a segment and reads its summary.
func openIndex(path string) (*index, segment, error) {
	s := segment{path: path}
	f, err := os.Open(s.indexPath())
	if err != nil {
		return nil, s, err
	}
	b := make([]byte, summarySize)
	_, err = f.ReadAt(b, 0)
	body, sum := b[:summarySize-4], b[summarySize-4:]
	if err != nil || string(b[:len(indexMagic)]) != indexMagic || crc32.Checksum(body, castagnoli) != binary.BigEndian.Uint32(sum) {
		return nil, s, errors.Join(fmt.Errorf("archive: %s is not an index file", f.Name()), f.Close())
	}
	b = b[len(indexMagic):]
	n := func(i int) int { return int(binary.BigEndian.Uint32(b[4*i:])) }
	x := &index{f: f, eventCount: n(0), termCount: n(1), textSize: n(2), listsSize: n(3), offsets: int64(summarySize)}
	x.directory = x.offsets + 4*int64(x.eventCount)
	x.textOffset = x.directory + 8*int64(x.termCount+1)
	x.listsOffset = x.textOffset + int64(x.textSize)
	b = b[16:]
	s.count, s.first = x.eventCount, binary.BigEndian.Uint64(b)
	s.previous, s.last = hex.EncodeToString(b[8:40]), hex.EncodeToString(b[40:72])
	s.from, s.until, s.size =
		int64(binary.BigEndian.Uint64(b[72:])), int64(binary.BigEndian.Uint64(b[80:])), int64(binary.BigEndian.Uint64(b[88:]))
	info, err := f.Stat()
	end := x.listsOffset + int64(x.listsSize)
	if err != nil || info.Size() != end && info.Size() != end+crc32.Size {
		return nil, s, errors.Join(fmt.Errorf("archive: %s is incomplete", f.Name()), err, f.Close())
	}
	x.hasChecksum = info.Size() > end
	return x, s, nil
}

// verifyChecksum verifies the checksum of the whole index.
func (idx *index) verifyChecksum() error {
	if !idx.hasChecksum {
		return nil
	}
	sum := crc32.New(castagnoli)
	if _, err := io.Copy(sum, io.NewSectionReader(idx.f, idx.offsets, idx.listsOffset+int64(idx.listsSize)-idx.offsets)); err != nil {
		return err
	}
	var kept [crc32.Size]byte
	if _, err := idx.f.ReadAt(kept[:], idx.listsOffset+int64(idx.listsSize)); err != nil {
		return err
	}
	if sum.Sum32() != binary.BigEndian.Uint32(kept[:]) {
		return errChecksum
	}
	return nil
}

// openVerifiedIndex opens the index of a sealed segment. The index is verified before its first use and rebuilt if it is corrupt, because
// one flipped bit would hide events.
func (a *Archive) openVerifiedIndex(s *segment) (*index, error) {
	a.indexes.Lock()
	defer a.indexes.Unlock()
	x, _, err := openIndex(s.path)
	if err == nil && !s.checked {
		if err = x.verifyChecksum(); err != nil {
			err = errors.Join(err, x.f.Close())
		}
	}
	if err != nil {
		live := newPostings()
		scanned, _, why := scan(s.path, live.add)
		if why != nil {
			return nil, wrapEventError(s.path, scanned.first+uint64(scanned.count), why)
		}
		if err := live.write(&scanned); err != nil {
			return nil, err
		}
		if x, _, err = openIndex(s.path); err != nil {
			return nil, err
		}
	}
	s.checked = true
	return x, nil
}

// readSummary reads the summary of a segment's index and checks it against the segment's size.
func readSummary(path string) (segment, error) {
	x, s, err := openIndex(path)
	if err != nil {
		return s, err
	}
	info, err := os.Stat(path)
	if err == nil && info.Size() != s.size {
		err = fmt.Errorf("archive: %s has %d bytes, but its index expects %d", path, info.Size(), s.size)
	}
	return s, errors.Join(err, x.f.Close())
}

// offset returns the offset of an event in the segment.
func (idx *index) offset(event int) (int64, error) {
	var b [4]byte
	_, err := idx.f.ReadAt(b[:], idx.offsets+4*int64(event))
	return int64(binary.BigEndian.Uint32(b[:])), err
}

// termSpan returns the start and end of a term in the text section.
func (idx *index) termSpan(term int) (text [2]int64, err error) {
	var b [12]byte
	_, err = idx.f.ReadAt(b[:], idx.directory+8*int64(term))
	return [2]int64{int64(binary.BigEndian.Uint32(b[:])), int64(binary.BigEndian.Uint32(b[8:]))}, err
}

// readSpan reads a span of the text or lists section. An out-of-range span means that the index is corrupt.
func (idx *index) readSpan(begins int64, span [2]int64, most int) ([]byte, error) {
	if span[0] > span[1] || span[1] > int64(most) {
		return nil, fmt.Errorf("archive: index %s is inconsistent", idx.f.Name())
	}
	b := make([]byte, span[1]-span[0])
	_, err := idx.f.ReadAt(b, begins+span[0])
	return b, err
}

// seek returns the position of the first term that is greater than or equal to want.
func (idx *index) seek(want string) (int, error) {
	lo, hi := 0, idx.termCount
	for lo < hi {
		mid := (lo + hi) / 2
		span, err := idx.termSpan(mid)
		if err != nil {
			return 0, err
		}
		text, err := idx.readSpan(idx.textOffset, span, idx.textSize)
		if err != nil {
			return 0, err
		}
		if strings.Compare(string(text), want) < 0 {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo, nil
}

// visitTerms calls visit for each term from want onwards, until visit returns false. It reads chunk terms at a time.
func (idx *index) visitTerms(want string, chunk int, visit func(text string, list func() ([]byte, error)) (bool, error)) error {
	from, err := idx.seek(want)
	if err != nil {
		return err
	}
	for ; from < idx.termCount; from += chunk {
		n := min(chunk, idx.termCount-from)
		b := make([]byte, 8*(n+1))
		if _, err := idx.f.ReadAt(b, idx.directory+8*int64(from)); err != nil {
			return err
		}
		// The directory has two offsets per term, for its text and its list. Each span ends where the next term's begins.
		at := func(i int) int64 { return int64(binary.BigEndian.Uint32(b[4*i:])) }
		text, err := idx.readSpan(idx.textOffset, [2]int64{at(0), at(2 * n)}, idx.textSize)
		if err != nil {
			return err
		}
		for i := range n {
			begin, end := at(2*i)-at(0), at(2*i+2)-at(0)
			if begin < 0 || begin > end || end > int64(len(text)) {
				return fmt.Errorf("archive: index %s is inconsistent", idx.f.Name())
			}
			list := func() ([]byte, error) {
				return idx.readSpan(idx.listsOffset, [2]int64{at(2*i + 1), at(2*i + 3)}, idx.listsSize)
			}
			if more, err := visit(string(text[begin:end]), list); err != nil || !more {
				return err
			}
		}
	}
	return nil
}
