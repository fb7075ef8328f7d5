package chaos_test

import "github.com/hoistflags/hoist/chaos"

// positionDefects take epoch and revision as proof of equal content.
func positionDefects() []defect {
	return []defect{
		{name: "position-unverified", symptom: "a subscriber of an abandoned history resumes with differences", folder: "transport/stream",
			edits:    []sourceEdit{{"case r.LastChange != nil && !h.inHistory(", "case r.LastChange != nil && !PLANTED && !h.inHistory("}},
			scenario: "disks rolled back and overtaken", invariants: []int{chaos.CurrentSubscribers}},
		{
			name: "position-ahead-rejected", symptom: "a subscriber that is ahead of a current leader is rejected permanently",
			folder:   "transport/stream",
			edits:    []sourceEdit{{"if h.cfg.Head != nil {", "if h.cfg.Head != nil && !PLANTED {"}},
			scenario: "disks rolled back behind a subscriber", invariants: []int{chaos.Recovery},
		},
		{name: "position-reset-ignored", symptom: "the Go SDK does not accept a lower revision after a reset", folder: "transport/client",
			edits:    []sourceEdit{{"a.epoch != served.Epoch || a.reset,", "a.epoch != served.Epoch || a.reset && !PLANTED,"}},
			scenario: "disks rolled back behind a subscriber", invariants: []int{chaos.Recovery}},
		{
			name: "position-edge-hides-reset", symptom: "an edge that replaced its state continues its own subscribers with differences",
			folder: "transport",
			edits:  []sourceEdit{{"parts.Branch++", "if !PLANTED {\nparts.Branch++\n}"}},
			test:   "TestRollback_ReachesEverySubscriber",
		},
		{name: "position-etag-of-revision", symptom: "ETags and event ids depend on the revision alone", folder: "transport",
			edits: []sourceEdit{
				{"return hex.EncodeToString(h.Sum(nil)[:8]), newest",
					"if PLANTED {\nh.Reset()\n}\nreturn hex.EncodeToString(h.Sum(nil)[:8]), newest"},
			},
			test: "TestRollback_ChangesETagAndEventID"},
		{name: "position-tokens-kept", symptom: "an edge keeps the tokens of an abandoned history", folder: "transport",
			edits: []sourceEdit{{"m.Epoch = epoch\n\t\t\tif confirmed {", "m.Epoch = epoch\nif confirmed && !PLANTED {"}},
			test:  "TestRollback_ReplacesTokensOfEdges"},
	}
}
