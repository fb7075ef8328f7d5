package chaos

import (
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/fsm"
)

// Dump implements World. While processes run, it returns only their positions. After Finish it also contains the log.
func (ps *Processes) Dump() Dump {
	ps.mu.Lock()
	finished := ps.final
	ps.mu.Unlock()
	if finished != nil {
		return *finished
	}
	var d Dump
	for _, node := range ps.Nodes() {
		if s := ps.status(node); s != nil {
			d.Nodes = append(d.Nodes, FinalState{
				Node:     node,
				ServerID: s.GetNodeId(),
				Epoch:    s.GetPosition().GetEpoch(),
				Index:    s.GetApplied(),
				Domain:   s.GetDomainHash(),
			})
		}
	}
	return d
}

// Finish stops all processes and reads the longest log and each node's state from the data directories. Logs that differ at an index are
// recorded in Dump.Clashes.
//
// All processes are suspended before the first is killed. Otherwise the survivors would elect a leader, whose first entry the killed nodes
// would lack.
func (ps *Processes) Finish() error {
	var d Dump
	entries := map[uint64]*raft.Log{}
	for _, node := range ps.Nodes() {
		if err := ps.Pause(node); err != nil {
			return err
		}
	}
	for _, node := range ps.Nodes() {
		if err := ps.Crash(node); err != nil {
			return err
		}
	}
	for _, node := range ps.Nodes() {
		dir := ps.machine(node).data
		seen, err := cluster.Inspect(dir)
		if err != nil {
			return fmt.Errorf("%s: %w", node, err)
		}
		for _, f := range seen.Findings {
			if f.Severity == cluster.SeverityProblem {
				return fmt.Errorf("%s: %s", node, f.What)
			}
		}
		s := seen.State
		seq, head := s.AuditHead()
		d.Nodes = append(d.Nodes, FinalState{
			Node:      node,
			ServerID:  seen.ServerID,
			Epoch:     s.Epoch(),
			Index:     s.Index(),
			Domain:    s.DomainHash(),
			Full:      s.FullHash(),
			AuditSeq:  seq,
			AuditHead: head,
		})
		if err := cluster.ReadLog(dir, func(l *raft.Log) error {
			if old := entries[l.Index]; old != nil && (old.Term != l.Term || old.Type != l.Type || string(old.Data) != string(l.Data)) {
				d.Clashes = append(d.Clashes, fmt.Sprintf("the log of %s differs from the others at entry %d: %s, not %s",
					node, l.Index, entryText(l), entryText(old)))
			}
			entries[l.Index] = l
			return nil
		}); err != nil {
			return fmt.Errorf("%s: %w", node, err)
		}
	}
	var err error
	d.Entries, err = wholeLog(entries)
	if err != nil {
		return err
	}
	ps.mu.Lock()
	ps.final = &d
	ps.mu.Unlock()
	return nil
}

// wholeLog returns the entries in order. Replay starts from an empty state, so a missing first entry or a gap is an error.
func wholeLog(entries map[uint64]*raft.Log) (out []Entry, err error) {
	for index := uint64(1); index <= uint64(len(entries)); index++ {
		if entries[index] == nil {
			return nil, fmt.Errorf("entry %d was compacted on every node, so the log cannot be checked: run for a shorter time", index)
		}
		if e, ok := entryOf(entries[index]); ok {
			out = append(out, e)
		}
	}
	return out, nil
}

// entryText describes an entry for a clash report.
func entryText(l *raft.Log) string { return fmt.Sprintf("%v of term %d, %q", l.Type, l.Term, l.Data) }

// entryOf converts a Raft entry. It returns false for entries that Raft does not pass to the state machine.
func entryOf(l *raft.Log) (Entry, bool) {
	e := Entry{Entry: fsm.Entry{Index: l.Index, Term: l.Term}}
	switch l.Type {
	case raft.LogCommand:
		e.Data = l.Data
	case raft.LogConfiguration:
		e.Config = true
		for _, s := range raft.DecodeConfiguration(l.Data).Servers {
			e.Members = append(e.Members, string(s.ID))
			if s.Suffrage == raft.Voter {
				e.Voters = append(e.Voters, string(s.ID))
			}
		}
	default:
		return Entry{}, false
	}
	return e, true
}
