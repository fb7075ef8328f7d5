package usage

import (
	"maps"
	"slices"
	"strings"
	"sync"
)

// A kindBulk record that is named after a flag has the applications whose pages read that flag and report their errors.

func errorReportsKey(flag string) recordKey { return recordKey{kind: kindBulk, name: flag} }

// flagSet is a set of flag keys that is safe for concurrent use.
type flagSet struct {
	mu   sync.Mutex
	keys map[string]bool
}

func (s *flagSet) add(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keys == nil {
		s.keys = map[string]bool{}
	}
	s.keys[strings.Clone(key)] = true
}

// take empties the set, and returns its keys.
func (s *flagSet) take() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys := slices.Collect(maps.Keys(s.keys))
	s.keys = nil
	return keys
}

// ReportsErrors records that a page that reports its errors has read a flag, which must exist.
func (m *Meter) ReportsErrors(a Application, flag string) {
	if m != nil {
		m.tallyOf(a).withErrorReports.add(flag)
	}
}

// markErrorReports sets ReportsErrors for the applications of a flag.
func (v view) markErrorReports(flag string, all users) {
	if r := v.records[errorReportsKey(flag)]; r != nil {
		for _, c := range r.cells {
			if u := all[v.applications[c.application]]; u != nil {
				u.ReportsErrors = true
			}
		}
	}
}
