package cluster

import (
	"cmp"

	"github.com/hashicorp/raft"
)

// voterSurvey summarizes what a server without a leader knows about the voters. The counts include that server, if it votes.
type voterSurvey struct {
	term       uint64 // the server's own term
	quorum     int
	voter      bool // the server itself votes
	witness    bool // the server itself found the leader down
	leaderless int  // voters that are not in contact with a leader
	witnesses  int  // voters that found the leader of term down
	// The other voters with a monitor and in the same term that are better, and worse, candidates.
	ahead, behind int
}

// newVoterSurvey evaluates the responses of other servers. leader is the leader that Raft still knows, if any, and is not a
// candidate. self must have an electionState.
func newVoterSurvey(servers []raft.Server, leader string, self peerState, responses []peerState) voterSurvey {
	voters := map[string]bool{}
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			voters[string(s.ID)] = true
		}
	}
	v := voterSurvey{term: self.Term, quorum: len(voters)/2 + 1, voter: voters[self.ServerID], witness: self.Election.LeaderDown}
	for _, s := range append(responses, self) {
		if !voters[s.ServerID] {
			continue
		}
		if !s.Leader && (s.Election == nil || !s.Election.HasLeader) { // a server without a monitor may be without a leader too
			v.leaderless++
		}
		if s.Election == nil || s.ServerID == leader || s.Term != self.Term {
			continue
		}
		if s.Election.LeaderDown {
			v.witnesses++
		}
		switch order := compareCandidates(s, self); {
		case order > 0:
			v.ahead++
		case order < 0:
			v.behind++
		}
	}
	return v
}

// canElect reports whether enough voters are without a leader to elect one.
func (v voterSurvey) canElect() bool { return v.leaderless >= v.quorum }

// electsEarly reports whether a quorum that includes this server found the leader down, and this server is the best candidate.
func (v voterSurvey) electsEarly() bool {
	return v.voter && v.witness && v.witnesses >= v.quorum && v.ahead == 0
}

// compareCandidates orders servers by how up to date their logs are, as Raft does, and then by ID.
func compareCandidates(a, b peerState) int {
	return cmp.Or(cmp.Compare(a.Election.LastTerm, b.Election.LastTerm), cmp.Compare(a.Last, b.Last), cmp.Compare(a.ServerID, b.ServerID))
}
