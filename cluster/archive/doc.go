// Package archive stores one hash-chained log of a server: its audit events or its rollout history. Events, which exported names call rows,
// are appended to segment files. Segments are deleted whole when they expire.
//
// Each event's hash covers the previous event's hash, across segments. If events are missing that no server has any more, a new segment
// begins after the gap, and Verify reports it. Memory use does not grow with the number of events, because each sealed segment has an index
// file on disk.
//
//	a, err := archive.Open("hoist-data/audit")
//	err = a.Append(state.NewEvents())
//	page, err := a.Find(model.AuditFilter{Tenant: "default", Target: "flag/checkout"}, 0, 100)
//	report, err := a.Verify()
package archive
