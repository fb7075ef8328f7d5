package cluster

import (
	"github.com/hoistflags/hoist/cluster/archive"
	"github.com/hoistflags/hoist/cluster/peer"
	"github.com/hoistflags/hoist/cluster/storage"
)

// Deprecated: use PollServers.
func (n *Node) Look() { n.PollServers() }

// Deprecated: use AuditArchive.
func (n *Node) Ledger() *archive.Archive { return n.AuditArchive() }

// Deprecated: use Description.
func (u Upgrade) Words() string { return u.Description() }

// Deprecated: use MoreUpToDate.
func (i *Inspection) Further(other *Inspection) bool { return i.MoreUpToDate(other) }

// Deprecated: use storage.DiskSpace.
type Room = DiskSpace

// Deprecated: use storage.ExitUnknownVersion.
const ExitUnknownLaw = ExitUnknownVersion

// Deprecated: use storage.Stores.
type Stores = storage.Stores

// Deprecated: use storage.Files.
type Files = storage.Files

// Deprecated: use storage.DiskSpace.
type DiskSpace = storage.DiskSpace

// Deprecated: use storage.LogKind.
type LogStore = storage.LogKind

// Deprecated: use storage.CorruptError.
type CorruptError = storage.CorruptError

// Deprecated: use storage.ExitError.
type ExitError = storage.ExitError

// Deprecated: use peer.RaftTransport.
type RaftTransport = peer.RaftTransport

// Deprecated: use storage.Bolt.
const LogBolt = storage.Bolt

// Deprecated: use storage.WAL.
const LogWAL = storage.WAL

// Deprecated: use storage.ExitDisk.
const ExitDisk = storage.ExitDisk

// Deprecated: use storage.ExitDivergence.
const ExitDivergence = storage.ExitDivergence

// Deprecated: use storage.ExitRemoved.
const ExitRemoved = storage.ExitRemoved

// Deprecated: use storage.ExitUnknownVersion.
const ExitUnknownVersion = storage.ExitUnknownVersion

// Deprecated: use storage.MemoryStores.
func MemoryStores() *Stores { return storage.MemoryStores() }
