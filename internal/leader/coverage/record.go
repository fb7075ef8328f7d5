package coverage

import (
	"errors"
	"slices"

	"github.com/go-json-experiment/json"
)

// record is the stored form of rows. Nodes refer to earlier nodes by position plus one, and zero is the diagram without results.
//
// A server that cannot read a record treats the effect as partial. A change of the format or of its meaning must therefore raise
// recordFormat, and needs no state version.
type record struct {
	Format    int          `json:"format"`
	MaxListed int          `json:"maxListed"`
	Variables []variable   `json:"variables,omitempty"`
	Nodes     []storedNode `json:"nodes,omitempty"`
	Flags     []flagRows   `json:"flags,omitempty"`

	// Records from before state version 8 lack these.
	ByField  bool       `json:"byField,omitzero"`
	Removals []flagRows `json:"removals,omitempty"` // the users who lose a feature when the request starts; fsm reads it too
}

const recordFormat = 1

// storedNode is a node in a record.
type storedNode struct {
	Variable int     `json:"t,omitzero"` // position plus one; zero for a leaf
	Value    string  `json:"v,omitempty"`
	High     diagram `json:"h,omitzero"`
	Low      diagram `json:"l,omitzero"`
}

// encode returns the record of some rows. It depends only on the rows and on the order of their variables.
func (l *lists) encode(rows, removals []flagRows) (string, error) {
	r := record{Format: recordFormat, MaxListed: l.maxListed, ByField: l.byField}
	positions, variables := map[diagram]diagram{none: none}, map[int32]int{leafVariable: 0}
	var store func(d diagram) diagram
	store = func(d diagram) diagram {
		if position, ok := positions[d]; ok {
			return position
		}
		n := l.nodes[d]
		if _, ok := variables[n.variable]; !ok {
			r.Variables = append(r.Variables, l.variables[n.variable])
			variables[n.variable] = len(r.Variables)
		}
		stored := storedNode{variables[n.variable], n.value, store(n.high), store(n.low)}
		r.Nodes = append(r.Nodes, stored)
		positions[d] = diagram(len(r.Nodes))
		return positions[d]
	}
	r.Flags, r.Removals = mapResults(rows, store), mapResults(removals, store)
	text, err := json.Marshal(r)
	return string(text), err
}

var errUnreadable = errors.New("unknown format of the stored rows")

func decodeRecord(text string) (*record, error) {
	r := &record{}
	if err := json.Unmarshal([]byte(text), r, json.RejectUnknownMembers(true)); err != nil {
		return nil, err
	}
	if r.Format != recordFormat {
		return nil, errUnreadable
	}
	return r, nil
}

// load returns the rows of a record as diagrams of the builder, whose variables can have another order.
func (b *builder) load(r *record) (rows, removals []flagRows) {
	loaded := []diagram{none}
	at := func(position diagram) diagram {
		if position < 0 || int(position) >= len(loaded) {
			b.hasFailed = true
			return none
		}
		return loaded[position]
	}
	for _, n := range r.Nodes {
		if n.Variable <= 0 || n.Variable > len(r.Variables) {
			loaded, b.hasFailed = append(loaded, b.leaf(n.Value)), b.hasFailed || n.Variable != 0
			continue
		}
		order, high, low := b.orderOf(r.Variables[n.Variable-1]), at(n.High), at(n.Low)
		if b.nodes[high].variable > order && b.nodes[low].variable >= order { // this keeps a long list linear
			loaded = append(loaded, b.branch(order, n.Value, high, low))
		} else {
			loaded = append(loaded, b.choose(b.branch(order, n.Value, yes, none), high, low))
		}
	}
	return mapResults(r.Flags, at), mapResults(r.Removals, at)
}

// mapResults returns a copy of rows with converted results.
func mapResults(rows []flagRows, convert func(diagram) diagram) (converted []flagRows) {
	for _, f := range rows {
		f.Periods = slices.Clone(f.Periods)
		for i := range f.Periods {
			f.Periods[i].Results = convert(f.Periods[i].Results)
		}
		converted = append(converted, f)
	}
	return converted
}

// newLists returns a builder whose rows can be compared with those of the record.
func (r *record) newLists() *lists {
	l := newLists(r.MaxListed)
	l.byField = r.ByField
	return l
}

// loadAll returns the rows of several records. A record that cannot be read adds no rows.
func (b *builder) loadAll(records ...string) (all []flagRows) {
	for _, text := range records {
		if r, err := decodeRecord(text); err == nil {
			rows, _ := b.load(r)
			all = append(all, rows...)
		}
	}
	return all
}
