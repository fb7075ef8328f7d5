// Package metrictable defines the format of model.MetricState.Table. The message MetricTable of the API describes its fields.
package metrictable

import (
	"encoding/json"

	"github.com/hoistflags/hoist/fsm/model"
)

// Table compares the two variants of a rollout.
type Table struct {
	Caption   string `json:"caption"`
	Candidate string `json:"candidate"`
	Stable    string `json:"stable"`
	Rows      []Row  `json:"rows"`
	Note      string `json:"note,omitempty"`
}

// Row is one figure of both variants.
type Row struct {
	ID        string `json:"id"`
	Label     string `json:"label"`
	Candidate string `json:"candidate"`
	Stable    string `json:"stable"`
	Deciding  bool   `json:"deciding,omitzero"`
}

// Encode returns the stored form of the table. It returns "" for a table that is too large, which must not delay its measurement.
func (t *Table) Encode() string {
	text, err := json.Marshal(t)
	if err != nil || len(text) > model.MaxReference {
		return ""
	}
	return string(text)
}

// Decode is the inverse of Encode. It returns false if the metric has no table.
func Decode(text string) (t Table, ok bool) {
	ok = text != "" && json.Unmarshal([]byte(text), &t) == nil
	return t, ok
}
