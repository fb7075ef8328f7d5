package clustertest

import "github.com/hashicorp/raft"

// Point is a stage in the processing of a log entry on one member.
type Point string

// The points, in order. A leader that crashes at Appending leaves no trace of the entry, and one that crashes at Appended leaves an entry
// that no other node has. At HasApplied the entry is committed, but the client gets no response.
const (
	Appending  Point = "before it is on disk"
	Appended   Point = "on its disk only"
	HasApplied Point = "applied, not answered"
)

// aroundLog calls Options.Around before and after a member appends entries.
type aroundLog struct {
	raft.LogStore
	around func(Point, *raft.Log)
}

func (a aroundLog) StoreLog(l *raft.Log) error { return a.StoreLogs([]*raft.Log{l}) }

func (a aroundLog) StoreLogs(logs []*raft.Log) error {
	notify := func(p Point) {
		for _, l := range logs {
			a.around(p, l)
		}
	}
	notify(Appending)
	err := a.LogStore.StoreLogs(logs)
	if err == nil {
		notify(Appended)
	}
	return err
}
