package fsm

import (
	"bytes"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/pattern"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file weighs stored objects. Each leaf carries the size of its object, so writes and the snapshot loader maintain the size together
// with the hash. Sizes are neither stored nor hashed, and apply never decides by them, so any release may change them.

// Size returns the size of the state in bytes, which approximates its memory after a restart. It depends only on the content, so it is the
// same on all servers of a release, and before and after a restart. Equal definitions in several environments count separately.
//
// It omits the tables whose total is bounded: requests, the newest audit and rollout events, queued notifications and staged writes.
func (s *State) Size() int64 { return s.domainSum.size + s.restSum.size }

// Bytes of memory, in addition to the bytes of any record.
const (
	environmentSize = 8 << 10 // an empty environment
	entrySize       = 256     // an entry in a history or a table
	nodeSize        = 56      // a decoded JSON value, such as a key of a segment
	patternSize     = 1 << 10 // a compiled regular expression without its program
	patternFactor   = 2       // of the program, for its one-pass form and for case folding
)

// withSize returns the leaf with more bytes.
func (s hashSum) withSize(bytes int) hashSum {
	s.size += int64(bytes)
	return s
}

// structSize returns the size of an object that is held as a Go struct, given its JSON.
func structSize(record []byte) int { return entrySize + 2*len(record) }

// decodedSize returns the size of the decoded and compiled forms of a definition, or of commands that contain definitions.
func decodedSize(record []byte) int {
	nodes := bytes.Count(record, []byte{','}) + bytes.Count(record, []byte{'{'}) + bytes.Count(record, []byte{'['})
	return 2*len(record) + nodeSize*nodes + patternsSize(record)
}

// patternsSize returns the compiled size of the regular expressions in canonical JSON. It does not decode the record, which can be large.
func patternsSize(record []byte) (size int) {
	for {
		_, rest, found := bytes.Cut(record, []byte(`"operator":"matches","values":[`))
		if !found {
			return size
		}
		for len(rest) > 0 && rest[0] == '"' {
			var quoted []byte
			quoted, rest = cutJSONString(rest)
			if text, err := jsontext.AppendUnquote(nil, quoted); err == nil && len(text) <= evaluator.MaxPatternBytes {
				measured, _ := pattern.Measure(string(text)) // an invalid pattern is never compiled
				size += patternSize + measured.Bytes*patternFactor
			}
			rest = bytes.TrimPrefix(rest, []byte{','})
		}
		record = rest
	}
}

// cutJSONString splits data, which starts with a quote, after the end of that string.
func cutJSONString(data []byte) (quoted, rest []byte) {
	for i := 1; i < len(data); i++ {
		switch data[i] {
		case '\\':
			i++
		case '"':
			return data[:i+1], data[i+1:]
		}
	}
	return data, nil
}

// servedSize returns what a version takes while it is the current definition, in addition to its place in the history.
func (v *itemVersion) servedSize() int {
	if v.delta != nil {
		return v.delta.servedSize
	}
	return decodedSize(v.Record)
}

// servedGrowth returns by how much an edit changes the servedSize of a list. A removed key frees only half of its size, because it remains
// in the base record until the list is stored in full again.
func (r editRecord) servedGrowth() int {
	size := func(keys []string) int { return 2*(keyBytes(keys)+len(keys)) + nodeSize*len(keys) }
	return size(r.Append) - size(r.Remove)/2
}

// retainedLeaf is a leaf without a hash. It has the size of the records that a history keeps in memory without listing them as versions.
func retainedLeaf(history []*itemVersion) hashSum {
	if len(history) == 0 {
		return hashSum{}
	}
	size, oldest, newest := 0, history[0], history[len(history)-1]
	if d := oldest.delta; d != nil {
		size += d.baseBytes + d.deltaBytes - len(oldest.Record) + entrySize*d.Number
	}
	for _, f := range []*fileDefinition{newest.fileRecord.ordinary, newest.fileRecord.keepDrift} {
		if f != nil && f.digest != newest.digest {
			size += len(f.canonical)
		}
	}
	return hashSum{}.withSize(size)
}

// size returns 0 for nil.
func (d *changeDetail) size() int {
	if d == nil {
		return 0
	}
	return d.bytes + d.decodedBytes + entrySize*len(d.images)
}

// rolloutSize counts the parts of a rollout, because encoding its events for every measurement would be slow.
func rolloutSize(r *model.Rollout) int {
	const pointSize = 96
	metricSize := func(m model.MetricState) int { return entrySize*(1+len(m.Last)) + len(m.Query) + len(m.Table) }
	plan := mustEncode(r.Plan())
	size := 4*entrySize + len(plan) + decodedSize(plan)
	for _, run := range r.Runs {
		for _, m := range run.Metrics {
			size += metricSize(m)
		}
	}
	for _, s := range r.Series {
		size += pointSize * (len(s.Failures.Points) + len(s.Others.Points))
	}
	for _, e := range r.History() {
		size += 2*entrySize + len(e.Why)
		for _, evidence := range e.Evidence {
			size += metricSize(evidence.MetricState)
		}
	}
	return size
}
