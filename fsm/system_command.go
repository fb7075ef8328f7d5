package fsm

import (
	"fmt"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// Verbs of the cluster's housekeeping commands, which only the system actor may send. They recur with every leader and record no user
// action, so they have no request row and no audit event.

const (
	verbLeader       = "leader.establish"
	verbRaiseVersion = "version.raise"
	verbChecksum     = "state.checksum"
)

// LeaderEstablished is the first entry of every leader. The very first one sets the cluster ID and the epoch.
type LeaderEstablished struct {
	Term          uint64 `json:"term"`
	ServerID      string `json:"serverId"`
	ClusterID     string `json:"clusterId,omitempty"` // used only if the state has none
	Epoch         string `json:"epoch,omitempty"`     // likewise
	OldestVersion int    `json:"lawLow"`              // oldest state version that the leader supports
	NewestVersion int    `json:"lawHigh"`             // newest state version that the leader supports
}

var leaderEstablishedDescriptor = commandDescriptor{
	number:      1,
	system:      true,
	decode:      decode[LeaderEstablished],
	permissions: verbPermissions{verbLeader: {Reach: model.ReachSystem}},
}

// Verb returns the name of the command in permissions.
func (LeaderEstablished) Verb() string { return verbLeader }

func (LeaderEstablished) descriptor() *commandDescriptor { return &leaderEstablishedDescriptor }
func (LeaderEstablished) target() model.Target           { return model.Target{} }
func (LeaderEstablished) check() evaluator.Problems      { return nil }
func (LeaderEstablished) spansEnvironments() bool        { return true }

// apply rejects a leader that does not support the active state version. For the first leader, it sets the cluster ID and the epoch.
func (leader LeaderEstablished) apply(d *draft) error {
	s := d.state
	if s.version < leader.OldestVersion || s.version > leader.NewestVersion {
		return withDetail(&model.Error{Kind: model.KindInvalid, Op: leader.Verb()}, textf(
			"server %s knows state versions %d to %d, but the cluster is at version %d; it cannot lead",
			leader.ServerID, leader.OldestVersion, leader.NewestVersion, s.version))
	}
	if s.epoch == "" && (leader.Epoch == "" || leader.ClusterID == "") {
		return withDetail(&model.Error{Kind: model.KindInvalid, Op: leader.Verb()}, "the first leader must name the cluster and the epoch")
	}
	if s.epoch == "" {
		s.setEpoch(leader.Epoch, leader.ClusterID)
	}
	s.term, d.changed = max(s.term, leader.Term), true
	return nil
}

// RaiseVersion activates a newer state version. It never lowers the version.
type RaiseVersion struct {
	Version int `json:"version"`
}

var raiseVersionDescriptor = commandDescriptor{
	number:      2,
	system:      true,
	decode:      decode[RaiseVersion],
	permissions: verbPermissions{verbRaiseVersion: {Reach: model.ReachSystem}},
}

// Verb returns the name of the command in permissions.
func (RaiseVersion) Verb() string { return verbRaiseVersion }

func (RaiseVersion) descriptor() *commandDescriptor { return &raiseVersionDescriptor }
func (RaiseVersion) target() model.Target           { return model.Target{} }
func (RaiseVersion) check() evaluator.Problems      { return nil }
func (RaiseVersion) spansEnvironments() bool        { return true }

// apply activates the version. A server that does not support it must stop, because it would diverge under the old rules.
func (raise RaiseVersion) apply(d *draft) error {
	if raise.Version > StateVersion {
		return &model.UnsupportedEntryError{ExitCode: model.ExitUnknownVersion, Detail: fmt.Sprintf(
			"the cluster moves to state version %d, and this binary knows versions up to %d; start a newer release on this server",
			raise.Version, StateVersion)}
	}
	previous := d.state.version
	d.changed = raise.Version > previous
	d.state.version = max(previous, raise.Version)
	begins := func(version int) bool { return previous < version && d.state.version >= version }
	if begins(stateversion.Waits) || begins(stateversion.Keyless) {
		d.state.rolloutTable().updateAllVisibility()
	}
	if begins(stateversion.EndDates) {
		if err := d.state.migrateEndDates(); err != nil {
			return err
		}
	}
	if begins(stateversion.Holds) {
		d.state.noteEarlierKills()
	}
	return nil
}

// Checksum carries the leader's full hash at an index divisible by 4,096. Each server compares it with its own checkpoint and stops if they
// differ.
type Checksum struct {
	Index uint64 `json:"index"`
	Hash  string `json:"hash"`
}

var checksumDescriptor = commandDescriptor{
	number:      3,
	system:      true,
	decode:      decode[Checksum],
	permissions: verbPermissions{verbChecksum: {Reach: model.ReachSystem}},
}

// Verb returns the name of the command in permissions.
func (Checksum) Verb() string { return verbChecksum }

func (Checksum) descriptor() *commandDescriptor { return &checksumDescriptor }
func (Checksum) target() model.Target           { return model.Target{} }
func (Checksum) check() evaluator.Problems      { return nil }
func (Checksum) spansEnvironments() bool        { return true }

// apply stops a server whose state has diverged from the leader's. It ignores an index for which the server has no checkpoint.
func (c Checksum) apply(d *draft) error {
	for _, own := range d.state.checkpoints {
		if own.index == c.Index && own.hash.hex() != c.Hash {
			return &model.UnsupportedEntryError{ExitCode: model.ExitDiverged, Detail: fmt.Sprintf(
				"the state of this server differs from the leader's at revision %d (%s, leader %s); move its data directory aside and let it rejoin",
				c.Index,
				own.hash.hex(),
				c.Hash,
			)}
		}
	}
	return nil
}

// checkpoint is the full hash at an index divisible by 4,096.
type checkpoint struct {
	index uint64
	hash  hashSum
}

const (
	checkpointInterval = 4096
	// maxCheckpoints gives the leader's Checksum time to arrive while the log grows.
	maxCheckpoints = 8
)

// checkpoints holds the latest checkpoints, oldest first. It is persistent and embedded in State.
type checkpoints []checkpoint

func (c *checkpoints) add(index uint64, hash hashSum) {
	kept := (*c)[max(0, len(*c)-maxCheckpoints+1):]
	*c = append(kept[:len(kept):len(kept)], checkpoint{index: index, hash: hash})
}

// Checkpoint returns the latest index divisible by 4,096 and the full hash at that index, which the leader proposes as a Checksum. It
// returns zero values before the first checkpoint.
func (c checkpoints) Checkpoint() (index uint64, hash string) {
	if len(c) == 0 {
		return 0, ""
	}
	newest := c[len(c)-1]
	return newest.index, newest.hash.hex()
}
