package cluster

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// seedStatus records which seed addresses did not respond to the last attempt.
type seedStatus struct {
	mu     sync.Mutex
	silent map[string]string // address to display string, which includes a remedy if one is known
}

func (s *seedStatus) record(address string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.silent == nil {
		s.silent = map[string]string{}
	}
	delete(s.silent, address)
	if err != nil {
		s.silent[address] = address
		if advice := keyAdvice(err.Error()); advice != "" {
			s.silent[address] += " (" + advice + ")"
		}
	}
}

// unresponsive returns the display strings of those addresses that did not respond.
func (s *seedStatus) unresponsive(addresses []string) (silent []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range addresses {
		if text := s.silent[a]; text != "" {
			silent = append(silent, text)
		}
	}
	return silent
}

// Waiting describes what this server is waiting for before it serves evaluations, or returns "" if it is ready.
func (n *Node) Waiting() string {
	switch state := n.cfg.Store.State(); {
	case state.Epoch() != "" && n.Behind():
		return fmt.Sprintf("catching up with the cluster, at revision %d", state.Index())
	case state.Epoch() != "" || n.network == nil:
		return ""
	}
	text := n.joining.waitingFor()
	if silent := n.joining.contacts.unresponsive(n.joining.unreachedSeeds()); len(silent) > 0 {
		text += "; no response from " + strings.Join(silent, ", ")
		if len(n.cfg.GossipKey) == 0 && !n.isKeyless() {
			text += " (if they are running, they lack this server's generated key: " +
				"set gossip_key_file to theirs, or insecure if they have none)"
		}
	}
	return text
}

// waitingFor implements Waiting for a server that has no data yet.
func (j *joiner) waitingFor() string {
	if servers := j.node.servers(); len(servers) > 0 {
		return fmt.Sprintf("waiting until %d servers elect a leader", len(servers))
	}
	inside := func(s gossipMember) bool { return s.alive && s.ClusterID != "" }
	if j.node.hadState || j.node.cfg.BootstrapExpect == 0 || slices.ContainsFunc(j.node.gossip.all(), inside) {
		if !j.node.hadState && len(j.node.cfg.Join) == 0 {
			return "this server belongs to no cluster yet: start it with --bootstrap-expect N to create one, or with --join ADDRESS to join one"
		}
		return "waiting to join a cluster"
	}
	ids, _, err := j.candidates() // includes this server
	if err != nil {
		return err.Error()
	}
	names := make([]string, 0, len(ids))
	for _, id := range ids {
		if name := j.node.membership.nameOf(id); name != "" {
			id = name
		}
		names = append(names, id)
	}
	slices.Sort(names)
	return fmt.Sprintf("waiting for servers: found %d of %d (%s)", len(ids), j.node.cfg.BootstrapExpect, strings.Join(names, ", "))
}

// unreachedSeeds returns the --join addresses at which gossip sees no live member.
func (j *joiner) unreachedSeeds() (addresses []string) {
	all := j.node.gossip.all()
	for _, a := range j.node.cfg.Join {
		if !slices.ContainsFunc(all, func(s gossipMember) bool { return s.alive && s.gossip == a }) {
			addresses = append(addresses, a)
		}
	}
	return addresses
}

const logWaitingEvery = 10 * time.Second // repeat interval for an unchanged message

// repeatedMessage limits how often a retry loop logs the same message.
type repeatedMessage struct {
	text     string
	loggedAt time.Time
}

// due reports whether a message should be logged now: it has changed, or was last logged logWaitingEvery ago.
func (m *repeatedMessage) due(text string, now time.Time) bool {
	if text == m.text && now.Sub(m.loggedAt) < logWaitingEvery {
		return false
	}
	m.text, m.loggedAt = text, now
	return true
}

// logWaiting logs what a server without a cluster is waiting for.
func (j *joiner) logWaiting(last *repeatedMessage) {
	if j.node.cfg.Store.State().Epoch() != "" {
		return
	}
	if text := j.node.Waiting(); text != "" && last.due(text, time.Now()) {
		j.node.log.Info(text)
	}
}
