package source

import (
	"sync"
	"sync/atomic"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/limit"
)

// Sizes in JSON, rounded up.
const (
	resultBytes = 120 // a result without its key, value and metadata
	scalarBytes = 8   // a number or a boolean, or the punctuation of another value
)

// ResultSize is the estimated size of evaluation results.
type ResultSize struct {
	bytes  int // of their JSON
	values int // the results, and all values and metadata in them
}

// SizeOfResult returns the size of a result with a value.
func SizeOfResult(key string, value evaluator.Value, metadata []evaluator.Attribute) ResultSize {
	s := ResultSize{bytes: resultBytes + len(key), values: 1}
	s.addValue(value)
	s.addFields(metadata)
	return s
}

// SizeOfFlag returns the size of the largest result of a flag.
func SizeOfFlag(flag *evaluator.Compiled) (largest ResultSize) {
	for _, r := range flag.Outcomes() {
		s := SizeOfResult(flag.Key(), r.Value, flag.Metadata())
		largest = ResultSize{bytes: max(largest.bytes, s.bytes), values: max(largest.values, s.values)}
	}
	return largest
}

// Add adds the size of other results.
func (s *ResultSize) Add(other ResultSize) {
	s.bytes += other.bytes
	s.values += other.values
}

func (s *ResultSize) addValue(v evaluator.Value) {
	s.Add(ResultSize{bytes: scalarBytes, values: 1})
	switch v.Kind() {
	case evaluator.KindString:
		s.bytes += len(v.AsString())
	case evaluator.KindObject:
		s.addFields(v.Fields())
	case evaluator.KindList:
		for _, element := range v.Elems() {
			s.addValue(element)
		}
	}
}

func (s *ResultSize) addFields(fields []evaluator.Attribute) {
	for _, field := range fields {
		s.bytes += len(field.Name)
		s.addValue(field.Value)
	}
}

// AsJSON returns the cost of a response that appends the results to a buffer.
func (s ResultSize) AsJSON() limit.Cost { return limit.CostOf(s.bytes, 0) }

// AsMessages returns the cost of a response that converts the results to protobuf messages.
func (s ResultSize) AsMessages() limit.Cost { return limit.CostOf(s.bytes, s.values) }

// bulkSizes caches the sizes of an environment's bulk results.
type bulkSizes struct {
	measuring sync.Mutex // lets a burst of requests share one measurement
	last      atomic.Pointer[measuredSnapshot]
}

type measuredSnapshot struct {
	epoch        string
	revision     uint64
	all, clients ResultSize
}

func (m *measuredSnapshot) describes(s *evaluator.Snapshot) bool {
	return m != nil && m.revision == s.Revision() && m.epoch == s.Epoch()
}

// SizeOfAll returns an upper bound of the results of all flags that a caller currently sees, for any context, together with the results
// of an edge's other sources.
func (e *ServedEnvironment) SizeOfAll(v View, federated []Result) ResultSize {
	m := e.bulkSizes.last.Load()
	if !m.describes(e.Live.Snapshot()) {
		m = e.measureSnapshot()
	}
	size := m.all
	if v.Client {
		size = m.clients
	}
	for i := range federated {
		size.Add(SizeOfResult(federated[i].Key, federated[i].Value, federated[i].Metadata))
	}
	return size
}

func (e *ServedEnvironment) measureSnapshot() *measuredSnapshot {
	e.bulkSizes.measuring.Lock()
	defer e.bulkSizes.measuring.Unlock()
	s := e.Live.Snapshot()
	if m := e.bulkSizes.last.Load(); m.describes(s) {
		return m
	}
	m := &measuredSnapshot{epoch: s.Epoch(), revision: s.Revision()}
	for _, flag := range s.Flags() {
		if flag.Archived() {
			continue
		}
		size := SizeOfFlag(flag)
		if m.all.Add(size); flag.ClientVisible() {
			m.clients.Add(size)
		}
	}
	e.bulkSizes.last.Store(m)
	return m
}
