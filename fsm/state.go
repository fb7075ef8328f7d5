package fsm

import (
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/pmap"
	"github.com/hoistflags/hoist/fsm/model"
)

// DefaultTenant exists in every fresh state.
const DefaultTenant = "default"

// DefaultEnvironments returns the environments of a new tenant, in promotion order.
func DefaultEnvironments() []string { return []string{"dev", "staging", "production"} }

// State is the complete replicated state. It is immutable, so a pointer to it is a consistent snapshot. Embedded structs provide the
// methods for tenants, tokens, audit events, the outbox and checkpoints.
type State struct {
	epoch, clusterID string
	index            uint64 // newest applied log index
	term             uint64 // term of the latest LeaderEstablished
	now              int64  // leader time, unix ms
	version          int    // active state version
	tenantList
	requests requestTable // outcomes of requests, for retries
	auditLog
	rolloutLog auditTail // the rollout log; see RolloutLog
	tokenTable
	stagedWrites stagedWrites // large writes in progress
	domainSum    hashSum      // hash sum of definitions and overrides
	restSum      hashSum      // hash sum of everything else, such as versions, requests and stages
	checkpoints
	outbox
	notificationTable
	restoreList
	unfreezeAt      int64            // earliest possible expiry of a freeze, or 0; derived and not saved
	isTrial         bool             // a private copy that is discarded, so its hash and size are not maintained; see [State.detachForTrial]
	recentFlags     *recentFlags     // a cache; not part of the replicated state
	forks           *sharedForks     // a cache; nil except in the result of [State.SharingForks] and its copies
	indexOwner      *pmap.Owner      // owner of the index pages that the unpublished states of one Apply share
	precomputeCache *precomputeCache // precomputed results for the entry being applied; nil in a published state
}

// freshState returns the initial state, which is identical on all servers. The first LeaderEstablished adds the cluster's identity.
func freshState() *State {
	s := &State{
		version:     OldestStateVersion,
		rolloutLog:  newRolloutLogTail(),
		requests:    newRequestTable(),
		tokenTable:  newTokenTable(),
		recentFlags: &recentFlags{},
	}
	s.addTenant(DefaultTenant, "", 0)
	return s
}

// Epoch identifies the history to which revisions belong. It changes only on a restore, and is empty before the first leader.
func (s *State) Epoch() string { return s.epoch }

// ClusterID returns the cluster's permanent ID. It is empty before the first leader.
func (s *State) ClusterID() string { return s.clusterID }

// Index returns the last applied log index, which is this server's revision.
func (s *State) Index() uint64 { return s.index }

// EstablishedTerm returns the term of the latest LeaderEstablished.
func (s *State) EstablishedTerm() uint64 { return s.term }

// Now returns the leader's time in unix ms. It never decreases.
func (s *State) Now() int64 { return s.now }

// ClusterVersion returns the active state version.
func (s *State) ClusterVersion() int { return s.version }

// DomainHash returns a hash of the definitions and overrides, without times, requests, audit events or revisions. A rollback restores the
// previous hash, and a rejected write does not change it.
func (s *State) DomainHash() string { return s.domainSum.hex() }

// FullHash returns a hash of the whole state except the log index.
func (s *State) FullHash() string { return s.fullSum().hex() }

// fullSum combines the two sums with the state-wide fields. It omits the index, which measures a server's progress and not its data.
func (s *State) fullSum() hashSum {
	f := s.domainSum
	f.add(s.restSum)
	meta := newLeaf(leafMeta, s.epoch, s.clusterID).
		numbers(s.term, uint64(s.now), uint64(s.version), s.audit.seq, uint64(s.requests.evictedUntil), s.outbox.seq, s.rolloutLog.seq).
		digest(s.audit.head).digest(s.rolloutLog.head)
	if s.outbox.nextToNotify > 0 { // always 0 before state version 3
		meta = meta.numbers(s.outbox.nextToNotify)
	}
	f.add(meta.sum())
	return hashSum{words: f.words}
}

// StoredOutcome returns the stored outcome of the proposal's request, if its row is still retained. The outcome is the original receipt or
// error, or VAL_REQUEST_REUSED if the ID was used for a different request. With a Fingerprint, p.Command may be empty.
func (s *State) StoredOutcome(p *Proposal) (Outcome, bool) {
	row, ok := s.requests.get(requestKey(p.Actor, p.RequestID))
	if !ok || p.RequestID == "" {
		return Outcome{}, false
	}
	return s.replayOutcome(row, bodyHash(p)), true
}

// setEpoch sets the epoch and the cluster ID, and rebuilds each evaluation snapshot, because snapshots carry the epoch.
func (s *State) setEpoch(epoch, clusterID string) {
	s.epoch, s.clusterID = epoch, clusterID
	for _, t := range s.tenantList {
		for _, old := range t.environments {
			e := old.clone()
			parts := old.snapshot.Parts()
			parts.Epoch = epoch
			e.snapshot = evaluator.RestoreSnapshot(parts)
			s.replaceEnvironment(e)
		}
	}
}

// sameApprover reports whether two actors are the same user under the active state version.
func (s *State) sameApprover(a, b model.Actor) bool {
	return model.SameApproverIn(s.version, a, b) || s.isNamedByEmail(a, b) || s.isNamedByEmail(b, a)
}

// WithNewEpoch returns the state with a new epoch and the given cluster ID, as the starting point of a restore or a recovery. Definitions,
// overrides and the domain hash are unchanged. Subscribers from the old epoch load a full snapshot, even if their revision is higher.
func (s *State) WithNewEpoch(epoch, clusterID string) *State {
	next := *s
	next.checkpoints = nil // their indexes refer to the old log
	next.beginDiscarded()
	next.setEpoch(epoch, clusterID)
	return &next
}
