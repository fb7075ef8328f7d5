package usage

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"unicode/utf8"
)

// Blocks have the same encoding in files and between servers. Numbers are unsigned varints, and strings and lists start with their length.
//
//	block:   version start step slots truncated damaged[from to] applications[name client] record...
//	record:  kind name created size variants[name last-start series[count]] cells[application variant uncounted last-start count]
//
// A reader skips the records that it does not need by their size. A variant repeats the latest time of its cells, so that a reader that
// needs no applications can skip the cells, which are most of the data.
const encodingVersion = 1

// maxSlots is the length of the longest series: the minutes of a day, plus those that rounding the window to an hour adds.
const maxSlots = 26 * 60

var errEncoding = errors.New("invalid or unsupported encoding")

func appendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

func appendText(dst []byte, text string) []byte {
	return append(appendNumbers(dst, uint64(len(text))), text...)
}

func bit(set bool) uint64 {
	if set {
		return 1
	}
	return 0
}

func (b *block) encode() []byte {
	var truncated uint64
	for k, set := range b.truncated {
		truncated |= bit(set) << k
	}
	out := appendNumbers(nil, encodingVersion, uint64(b.start), uint64(b.step), uint64(b.slots), truncated, uint64(len(b.damaged)))
	for _, period := range b.damaged {
		out = appendNumbers(out, uint64(period.From), uint64(period.To))
	}
	out = appendNumbers(out, uint64(len(b.applications)))
	for _, a := range b.applications {
		out = appendNumbers(appendText(out, a.Name), bit(a.ClientToken))
	}
	var body []byte
	for key, r := range b.records {
		body = appendNumbers(body[:0], uint64(len(r.variants)))
		var last [maxVariants + 1]int64
		for _, c := range r.cells {
			last[c.variant] = max(last[c.variant], int64(c.last)-b.start)
		}
		for i, v := range r.variants {
			body = appendNumbers(appendNumbers(appendText(body, v.name), uint64(last[i]), uint64(len(v.series))), v.series...)
		}
		body = appendNumbers(body, uint64(len(r.cells)))
		for _, c := range r.cells {
			body = appendNumbers(body, uint64(c.application), uint64(c.variant), bit(c.uncounted), uint64(int64(c.last)-b.start), c.count)
		}
		out = appendText(appendNumbers(out, uint64(key.kind)), key.name)
		out = append(appendNumbers(out, key.created, uint64(len(body))), body...)
	}
	return out
}

// decoder reads encoded values. After an error it returns zeros.
type decoder struct {
	data   []byte
	failed bool
}

// below returns the next number, which must be less than limit.
func (d *decoder) below(limit int) int {
	n := d.number()
	if n >= uint64(limit) {
		d.data, d.failed = nil, true
		return 0
	}
	return int(n)
}

func (d *decoder) number() uint64 {
	n, size := binary.Uvarint(d.data)
	if size <= 0 {
		d.data, d.failed = nil, true
		return 0
	}
	d.data = d.data[size:]
	return n
}

// length returns the length of a string or list. Each element takes at least a byte, which bounds what invalid data can allocate.
func (d *decoder) length() int { return d.below(max(len(d.data), 1)) }

func (d *decoder) bytes() []byte {
	n := d.length()
	if n > len(d.data) {
		d.data, d.failed = nil, true
		return nil
	}
	out := d.data[:n]
	d.data = d.data[n:]
	return out
}

// text returns the next string, which must be valid UTF-8: a response with any other string cannot be encoded.
func (d *decoder) text() string {
	data := d.bytes()
	if !utf8.Valid(data) {
		d.data, d.failed = nil, true
		return ""
	}
	return string(data)
}

// timeSince returns the next time, which is encoded as the seconds since start.
func (d *decoder) timeSince(start int64) uint32 {
	at := start + int64(d.number())
	if at < start || at > math.MaxUint32 {
		d.data, d.failed = nil, true
		return 0
	}
	return uint32(at)
}

// decodeBlock returns a block with the selected records. The block is only fit to be read, merged into another, or encoded.
func decodeBlock(data []byte, s selection) (*block, error) {
	d := &decoder{data: data}
	if d.number() != encodingVersion {
		return nil, errEncoding
	}
	b := newBlock(int64(d.number()), int64(d.below(math.MaxInt32)), d.below(maxSlots+1))
	truncated := d.number()
	for k := range kinds {
		b.truncated[k] = truncated&(1<<k) != 0
	}
	for range d.length() {
		period := span{int64(d.number()), int64(d.number())}
		if !period.isValid() || period.To <= b.start {
			return nil, errEncoding
		}
		b.damaged = append(b.damaged, period)
	}
	for range d.length() {
		b.applications = append(b.applications, Application{d.text(), d.below(2) == 1})
	}
	for len(d.data) > 0 {
		key := recordKey{kind(d.below(int(kinds))), d.text(), d.number()}
		if body := (decoder{data: d.bytes()}); s.has(key) {
			b.records[key] = body.record(b, s.anonymous && key.kind == kindFlag)
			d.failed = d.failed || body.failed
		}
	}
	if d.failed {
		return nil, errEncoding
	}
	return b, nil
}

// record reads a record. If anonymous is set, it returns one cell for each variant, with only the time of its last use.
func (d *decoder) record(b *block, anonymous bool) *record {
	r := &record{variants: make([]variant, d.below(maxVariants+2))}
	for i := range r.variants {
		v := &r.variants[i]
		v.name = d.text()
		if last := d.timeSince(b.start); anonymous {
			r.cells = append(r.cells, cell{variant: uint8(i), last: last})
		}
		slots := d.below(b.slots + 1)
		v.series = slices.Grow(v.series, slots)
		for range slots {
			v.series = append(v.series, d.number())
		}
	}
	if anonymous {
		return r
	}
	r.cells = make([]cell, d.length())
	for i := range r.cells {
		r.cells[i] = cell{
			uint16(d.below(len(b.applications))), uint8(d.below(len(r.variants))), d.below(2) == 1, d.timeSince(b.start), d.number(),
		}
	}
	return r
}
