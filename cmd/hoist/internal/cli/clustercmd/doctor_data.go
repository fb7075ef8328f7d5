package clustercmd

import (
	"errors"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// This file diagnoses servers whose data is missing or does not load.

const defectRunbook = "docs/operations/runbooks.md#state-machine-defects"

// checkSnapshots reports the servers whose snapshots are rejected or were set aside.
func (d *diagnosis) checkSnapshots(servers serverStatuses) {
	for _, s := range servers {
		if cause := s.GetSnapshotError(); cause != "" {
			d.add(cluster.SeverityProblem, "if memory is short, raise the server's limit; otherwise follow "+defectRunbook,
				"%s keeps its older snapshot and a growing log: %s", s.GetNodeName(), cause)
		}
		if directory := s.GetUnloadableSnapshot(); directory != "" {
			d.add(cluster.SeverityWarning, "report the defect with the error in its log, then delete that directory",
				"%s has set aside a snapshot that does not load, and lost nothing: %s", s.GetNodeName(), directory)
		}
	}
}

// notReadyFinding describes a server that rejects every request because it lacks data. Its error states what it waits for.
func notReadyFinding(err error) cluster.Finding {
	return cluster.Finding{
		Severity: cluster.SeverityProblem,
		What:     "the server is not ready, because it does not have the cluster's data yet (" + failure.From(err).Message + ")",
		Fix: "check its log and --join; it receives the data once it reaches a cluster that has a leader; " +
			"to check that cluster, pass another server to --addr",
	}
}

// dataDirFailure adds the next step to an error of a command that opens a data directory.
func dataDirFailure(err error) error {
	try := ""
	if exit, ok := errors.AsType[*storage.ExitError](err); ok && exit.Code == storage.ExitDefect {
		try = defectRunbook
	} else if errors.Is(err, storage.ErrInUse) {
		try = "stop the server first, or check it while it runs: hoist doctor"
	}
	return failure.New(try, "%v", err)
}
