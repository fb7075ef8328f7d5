package coverage

import (
	"errors"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/fsm/definitions/exposure"
)

// record is the stored form of rows. Their results are positions in the table.
//
// A server that cannot read a record treats the effect as partial. A change of the format or of its meaning must therefore raise
// recordFormat, and needs no state version.
type record struct {
	Format    int `json:"format"`
	MaxListed int `json:"maxListed"`
	exposure.Table
	Flags []flagRows `json:"flags,omitempty"`

	// Records from before state version 8 lack these.
	ByField  bool       `json:"byField,omitzero"`
	Removals []flagRows `json:"removals,omitempty"` // the users who lose a feature when the request starts; fsm reads it too
}

const recordFormat = 1

// encode returns the record of some rows. It depends only on the rows and on the order of their variables.
func (l *lists) encode(rows, removals []flagRows) (string, error) {
	r := record{Format: recordFormat, MaxListed: l.MaxListed, ByField: l.byField}
	store := l.Encoder(&r.Table)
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
func (l *lists) load(r *record) (rows, removals []flagRows) {
	at := l.Load(r.Table)
	return mapResults(r.Flags, at), mapResults(r.Removals, at)
}

// mapResults returns a copy of rows with converted results.
func mapResults(rows []flagRows, convert func(exposure.Diagram) exposure.Diagram) (converted []flagRows) {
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
func (l *lists) loadAll(records ...string) (all []flagRows) {
	for _, text := range records {
		if r, err := decodeRecord(text); err == nil {
			rows, _ := l.load(r)
			all = append(all, rows...)
		}
	}
	return all
}
