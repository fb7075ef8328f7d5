package cluster

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

func TestVoterSurvey_ElectsEarly(t *testing.T) {
	servers := []raft.Server{{ID: "leader"}, {ID: "a"}, {ID: "b"}, {ID: "c"}, {ID: "d"}, {ID: "reader", Suffrage: raft.Nonvoter}}
	witness := func(id string, last uint64) peerState {
		return peerState{ServerID: id, Term: 7, Last: last, Election: &electionState{LeaderDown: true, LastTerm: 7}}
	}
	with := func(s peerState, change func(*peerState)) peerState { change(&s); return s }
	unaware := func(s *peerState) { s.Election.LeaderDown = false }
	b, c := witness("b", 9), witness("c", 9)
	for name, tc := range map[string]struct {
		self      peerState
		responses []peerState
		want      bool
	}{
		"quorum":                  {witness("a", 10), []peerState{b, c}, true},
		"minority":                {witness("a", 10), []peerState{b, with(witness("c", 9), unaware)}, false},
		"no evidence of its own":  {with(witness("a", 10), unaware), []peerState{b, c, witness("d", 9)}, false},
		"non-voter as a witness":  {witness("a", 10), []peerState{b, witness("reader", 9)}, false},
		"non-voter as candidate":  {witness("reader", 10), []peerState{b, c, witness("d", 9)}, false},
		"witness of another term": {witness("a", 10), []peerState{b, with(witness("c", 9), func(s *peerState) { s.Term = 6 })}, false},
		"older release":           {witness("a", 10), []peerState{b, {ServerID: "c", Term: 7}}, false},
		"shorter log":             {witness("d", 8), []peerState{b, c}, false},
		"equal logs, lower ID":    {witness("a", 9), []peerState{b, c}, false},
		"equal logs, higher ID":   {witness("d", 9), []peerState{b, c}, true},
		"longer log, older term":  {with(witness("d", 20), func(s *peerState) { s.Election.LastTerm = 6 }), []peerState{b, c}, false},
		"better voter is unaware": {witness("a", 10), []peerState{b, c, with(witness("d", 11), unaware)}, false},
		"former leader responds":  {witness("a", 10), []peerState{b, c, with(witness("leader", 11), unaware)}, true},
	} {
		require.Equal(t, tc.want, newVoterSurvey(servers, "leader", tc.self, tc.responses).electsEarly(), name)
	}
}

func TestElectionHistory_CountsNewLeadersInWindow(t *testing.T) {
	var h electionHistory
	now := time.Now()
	h.record(40, now)
	h.record(40, now)
	require.Zero(t, h.count(now), "the first leader after a start is not an election")
	h.record(42, now)
	h.record(43, now.Add(time.Minute))
	require.Equal(t, 2, h.count(now.Add(time.Minute)))
	require.Equal(t, 1, h.count(now.Add(electionWindow+time.Second)))
}
