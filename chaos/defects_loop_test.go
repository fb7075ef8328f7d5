package chaos_test

// closedLoopDefects reverse fixes of faults that the closed-loop test found. It finds those with a state version gate at version 5.
func closedLoopDefects() []defect {
	const folder, test = "cmd/hoist/internal/server", "TestClosedLoop_KeepsSafetyAndProgress_Long"
	return []defect{
		{
			name:    "loop-503-is-throttling",
			symptom: "the 503 of a service under release counts as a rate limit",
			folder:  "rollout/provider/web",
			edits: []sourceEdit{
				{"request.URL.Scheme == model.SourceScheme {", "request.URL.Scheme == model.SourceScheme || PLANTED {"},
			},
			testFolder: folder,
			test:       test,
		},
		{
			name:    "loop-retry-inherits-errors",
			symptom: "a repaired retry is rolled back for the errors of the previous attempt",
			folder:  "rollout",
			edits: []sourceEdit{
				{"if w.Length == 0 || age >= w.Length {", "if PLANTED || w.Length == 0 || age >= w.Length {"},
			},
			testFolder: folder,
			test:       "TestClosedLoop_CompletesRepairedRetry_Long",
		},
		{
			name:    "loop-repeated-start-conflicts",
			symptom: "a repeated job does not attach to its running rollout",
			folder:  "fsm",
			edits: []sourceEdit{
				{"!c.Supersede && d.env.runsPlan(c.Plan)", "!c.Supersede && !PLANTED && d.env.runsPlan(c.Plan)"},
			},
			testFolder: folder,
			test:       test,
		},
		{
			name:    "loop-cut-off-edge-confirms",
			symptom: "a guard passes a write that a cut-off edge did not get",
			folder:  "transport/internal/clients",
			edits: []sourceEdit{
				{"case err != nil || !got.hasReportingClients():", "case PLANTED || err != nil || !got.hasReportingClients():"},
			},
			testFolder: folder,
			test:       test,
		},
	}
}
