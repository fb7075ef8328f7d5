package service

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/quota"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/tokenexpiry"
)

// ClusterAdmin provides the membership and maintenance operations behind ClusterService. Its errors are *model.Error.
type ClusterAdmin interface {
	// Status returns this server's view of the cluster. It may query the other servers for up to one second.
	Status() ClusterStatus
	// Join joins this server to the cluster at one of the gossip addresses.
	Join(ctx context.Context, addrs []string) error
	// Remove removes a server from the cluster. Unless force is set, it fails if the remaining servers would lack a quorum.
	Remove(ctx context.Context, id string, force bool) error
	// Transfer transfers leadership. An empty ID selects the server with the longest log.
	Transfer(ctx context.Context, to string) error
	// Snapshot writes a snapshot of this server's state, so that the log can be compacted.
	Snapshot(ctx context.Context) (index uint64, err error)
	// WriteBackup writes a backup in the format that RestoreFrom accepts.
	WriteBackup(to io.Writer, omitArchives bool) error
	// RestoreFrom replaces the state of the whole cluster with the backup that receive writes. After an error from receive, nothing has
	// changed.
	RestoreFrom(ctx context.Context, receive func(file io.Writer) (RestoreOptions, error)) (BackupRestored, error)
	MaxBackup() int // maximum backup size in bytes
}

// Upgrader is a ClusterAdmin that can finalize an upgrade.
type Upgrader interface {
	// Finalize activates the newest state version that all servers support. Downgrades are impossible afterwards.
	Finalize(ctx context.Context) error
}

// KeyringKeeper is a ClusterAdmin that supports rotation of the gossip keys.
type KeyringKeeper interface {
	// Keyring lists, installs, uses or removes a key on all servers.
	Keyring(ctx context.Context, action, key string) ([]ServerKeys, error)
}

// ServerKeys lists the IDs of the gossip keys that a server accepts. The first key is used for encryption.
type ServerKeys struct {
	Server string
	Keys   []string
	Error  string // why the server's keys could not be listed
}

// ClusterStatus is one server's view of the cluster.
type ClusterStatus struct {
	ClusterID   string
	ClusterName string
	NodeID      string
	NodeName    string
	Role        string // leader, follower, candidate, non-voter, joining, waiting
	Leader      string // ID; empty if unknown
	Term        uint64
	Commit      uint64 // index of the newest committed entry
	Quorum      int    // number of voters that must store a write
	CanLose     int    // number of healthy voters that can fail without losing quorum
	Margin      string // CanLose as a readable sentence
	Waiting     string // why this server does not serve evaluations yet; empty if it does
	Insecure    bool   // traffic between the servers is not encrypted
	Members     []ClusterMember

	CertificateExpires time.Time // expiry of the API certificate; zero if there is none
	CertificateDue     bool      // the certificate's renewal is overdue

	RecentElections int // new leaders that this server has seen in the last ten minutes

	TimeOffset time.Duration // the cluster's time minus the voters' wall clocks

	ExportProblem string // failing uploads and recent drops of the event export

	SnapshotError      string // why the last snapshot was rejected; empty if it was not
	UnloadableSnapshot string // directory of a snapshot that did not load and was set aside

	Setup *hoistv1.ServerSetup // nil if it is unknown

	StateQuota quota.Quota // the smallest among the servers

	NextVersion   int       // the newest state version that all servers support
	NextVersionAt time.Time // when NextVersion activates automatically; zero if it is active or the time is unknown
	Upgrade       string    // readable description of whether a downgrade is still possible
}

// ClusterMember is a server of the cluster, or a node that is known only through gossip.
type ClusterMember struct {
	ID          string
	Name        string
	Role        string // leader, voter, non-voter, gossip-only
	Health      string // alive, suspect, dead, unknown
	PeerAddr    string
	GossipAddr  string
	APIAddr     string
	Version     string
	Lag         uint64        // number of committed entries that the member lacks, as far as this server knows
	LastContact time.Duration // time since its last response; 0 if it never responded or is this server
	DiskFree    uint64        // bytes
	DiskSize    uint64        // bytes; 0 if unknown
	DiskFull    bool          // the member rejects writes

	AppendsFail   bool // it misses committed entries because it cannot store them
	CannotForward bool // it receives the leader's heartbeats, but cannot connect to the leader

	// The member's applied position and the age of its data, as last reported to this server.
	Epoch   string
	Applied uint64
	Hash    string // hash of its whole state; empty if unknown
	Age     time.Duration
}

// clusterService implements hoist.v1.ClusterService.
type clusterService struct {
	handler
	cluster ClusterAdmin // nil if this server is not in a cluster
	version string       // build version
}

// admin returns the ClusterAdmin, or an unimplemented error if there is none.
func (s clusterService) admin() (ClusterAdmin, error) {
	if s.cluster == nil {
		return nil, &model.Error{Kind: apierror.KindUnimplemented, Detail: "this server is not a member of a cluster"}
	}
	return s.cluster, nil
}

func (s clusterService) Status(_ context.Context, _ *hoistv1.ClusterStatusRequest) (*hoistv1.ClusterStatusResponse, error) {
	admin, err := s.admin()
	if err != nil {
		return nil, err
	}
	state, status := s.store.State(), admin.Status()
	return &hoistv1.ClusterStatusResponse{
		ClusterVersion: int32(state.ClusterVersion()), NextVersion: int32(status.NextVersion),
		NextVersionAtMs: unixMilli(status.NextVersionAt), Upgrade: status.Upgrade,
		CertificateExpiresMs: unixMilli(status.CertificateExpires), CertificateDue: status.CertificateDue,
		ExportProblem: status.ExportProblem, RecentElections: uint32(status.RecentElections),
		ClusterTimeOffsetMs: status.TimeOffset.Milliseconds(),
		SnapshotError:       status.SnapshotError, UnloadableSnapshot: status.UnloadableSnapshot,
		Setup: status.Setup, RestoredAtMs: lastRestore(state), ExpiringTokens: expiringTokens(state, time.Now()),
		ClusterId: status.ClusterID, ClusterName: status.ClusterName, NodeId: status.NodeID, NodeName: status.NodeName,
		Role: status.Role, Leader: status.Leader, Term: status.Term, Commit: status.Commit, Applied: state.Index(),
		Quorum: int32(status.Quorum), CanLose: int32(status.CanLose), Insecure: status.Insecure,
		Members: memberMessages(status.Members), DomainHash: state.DomainHash(), Version: s.version,
		Margin: status.Margin, Waiting: status.Waiting, Position: s.position(state), SampledExperiments: countSampled(state),
		StateSize: stateSizeMessage(state.Size(), status.StateQuota),
	}, nil
}

func stateSizeMessage(size int64, q quota.Quota) *hoistv1.StateSize {
	m := &hoistv1.StateSize{Bytes: size}
	if q.Bytes > 0 {
		m.Quota, m.QuotaServer = q.Bytes, q.Server
	}
	if q.IsNear(size) {
		m.Remedy = q.Remedy(size)
	}
	return m
}

// expiringTokens returns the tokens that are due for renewal.
func expiringTokens(state *fsm.State, now time.Time) (list []*hoistv1.ExpiringToken) {
	for _, t := range tokenexpiry.Watched(state, now) {
		if tokenexpiry.RenewalTime(t) <= now.UnixMilli() {
			list = append(list,
				&hoistv1.ExpiringToken{Id: t.ID, Tenant: t.Tenant, Kind: string(t.Kind), Name: t.Name, ExpiresMs: t.Expires})
		}
	}
	return list
}

// lastRestore returns the time of the last restore or recovery in Unix milliseconds, or 0.
func lastRestore(state *fsm.State) int64 {
	if periods := state.Discarded(); len(periods) > 0 {
		return periods[len(periods)-1].Until
	}
	return 0
}

// countSampled returns how many live experiments and rollouts count only a sample of their users.
func countSampled(state *fsm.State) (n uint32) {
	for _, x := range state.Experiments() {
		if x.Intake != nil && x.Intake.Halvings > 0 {
			n++
		}
	}
	for _, env := range state.Moving() {
		for _, r := range env.LiveRollouts() {
			if r.Phase.Live() && r.Intake != nil && r.Intake.Halvings > 0 {
				n++
			}
		}
	}
	return n
}

// unixMilli returns t in Unix milliseconds, or 0 for the zero time.
func unixMilli(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

func (s clusterService) Members(_ context.Context, _ *hoistv1.MembersRequest) (*hoistv1.MembersResponse, error) {
	admin, err := s.admin()
	if err != nil {
		return nil, err
	}
	return &hoistv1.MembersResponse{
		Members: memberMessages(admin.Status().Members), Position: s.position(s.store.State()),
	}, nil
}

func memberMessages(list []ClusterMember) []*hoistv1.Member {
	var out []*hoistv1.Member
	for _, m := range list {
		out = append(out, &hoistv1.Member{
			Id: m.ID, Name: m.Name, Role: m.Role, Health: m.Health, PeerAddr: m.PeerAddr, GossipAddr: m.GossipAddr,
			ApiAddr: m.APIAddr, Version: m.Version, Lag: m.Lag, LastContactMs: m.LastContact.Milliseconds(),
			DiskFree: m.DiskFree, DiskSize: m.DiskSize, DiskFull: m.DiskFull, AppendsFail: m.AppendsFail, CannotForward: m.CannotForward,
			Epoch: m.Epoch, Applied: m.Applied, DomainHash: m.Hash, AgeMs: m.Age.Milliseconds(),
		})
	}
	return out
}

func (s clusterService) Join(ctx context.Context, r *hoistv1.JoinRequest) (*hoistv1.JoinResponse, error) {
	admin, err := s.admin()
	if err != nil {
		return nil, err
	}
	if len(r.GetAddresses()) == 0 {
		return nil, &model.Error{
			Kind:   model.KindMalformed,
			Op:     "read",
			Target: "addresses",
			Detail: "at least one gossip address (host:port) is required",
		}
	}
	if err := admin.Join(ctx, r.GetAddresses()); err != nil {
		return nil, err
	}
	return &hoistv1.JoinResponse{Position: s.position(s.store.State())}, nil
}

func (s clusterService) Remove(ctx context.Context, r *hoistv1.RemoveRequest) (*hoistv1.RemoveResponse, error) {
	admin, err := s.admin()
	if err != nil {
		return nil, err
	}
	if r.GetId() == "" {
		return nil, &model.Error{
			Kind:   model.KindMalformed,
			Op:     "read",
			Target: "id",
			Detail: "a server ID is required; `hoist cluster members` lists them",
		}
	}
	if err := admin.Remove(ctx, r.GetId(), r.GetForce()); err != nil {
		return nil, err
	}
	return &hoistv1.RemoveResponse{Position: s.position(s.store.State())}, nil
}

func (s clusterService) Transfer(ctx context.Context, r *hoistv1.TransferRequest) (*hoistv1.TransferResponse, error) {
	admin, err := s.admin()
	if err != nil {
		return nil, err
	}
	if err := admin.Transfer(ctx, r.GetTo()); err != nil {
		return nil, err
	}
	return &hoistv1.TransferResponse{Position: s.position(s.store.State())}, nil
}

func (s clusterService) Finalize(ctx context.Context, _ *hoistv1.FinalizeRequest) (*hoistv1.FinalizeResponse, error) {
	admin, err := s.admin()
	if err != nil {
		return nil, err
	}
	upgrader, ok := admin.(Upgrader)
	if !ok {
		return nil, &model.Error{Kind: apierror.KindUnimplemented, Detail: "this server cannot finalize an upgrade"}
	}
	if err := upgrader.Finalize(ctx); err != nil {
		return nil, err
	}
	state := s.store.State()
	return &hoistv1.FinalizeResponse{ClusterVersion: int32(state.ClusterVersion()), Position: s.position(state)}, nil
}

func (s clusterService) Keyring(ctx context.Context, r *hoistv1.KeyringRequest) (*hoistv1.KeyringResponse, error) {
	admin, err := s.admin()
	if err != nil {
		return nil, err
	}
	keeper, ok := admin.(KeyringKeeper)
	if !ok {
		return nil, &model.Error{Kind: apierror.KindUnimplemented, Detail: "this server has no gossip keyring"}
	}
	if !slices.Contains([]string{"list", "install", "use", "remove"}, r.GetAction()) {
		return nil, &model.Error{Kind: model.KindMalformed, Op: "read", Target: "action", Detail: "use list, install, use or remove"}
	}
	all, err := keeper.Keyring(ctx, r.GetAction(), r.GetKey())
	if err != nil {
		return nil, err
	}
	response := &hoistv1.KeyringResponse{Position: s.position(s.store.State())}
	for _, one := range all {
		response.Servers = append(response.Servers, &hoistv1.ServerKeys{Server: one.Server, Keys: one.Keys, Error: one.Error})
	}
	return response, nil
}

func (s clusterService) Snapshot(ctx context.Context, _ *hoistv1.SnapshotRequest) (*hoistv1.SnapshotResponse, error) {
	admin, err := s.admin()
	if err != nil {
		return nil, err
	}
	index, err := admin.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	return &hoistv1.SnapshotResponse{Index: index, Position: s.position(s.store.State())}, nil
}
