// This file finds a server that can describe the whole cluster. A server that is cut off cannot distinguish that from a loss of quorum.

package remote

import (
	"context"
	"slices"
	"strings"
	"sync"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// ClusterView is the status of a server, and a connection to that server.
type ClusterView struct {
	Node   *Node
	Status *hoistv1.ClusterStatusResponse
	// Bypassed is the status of the server that responded first, if it was not current and another server was.
	Bypassed *hoistv1.ClusterStatusResponse
}

// IsCurrent reports whether the server has a leader and current data.
func (v ClusterView) IsCurrent() bool { return v.Status.GetLeader() != "" && !IsStale(v.Status) }

// FindCurrentServer returns the view of a current server, or else that of the first server that responds. If that server is not current,
// it tries further connections to the given addresses, and the addresses that the members advertise.
func (n *Node) FindCurrentServer(ctx context.Context) (ClusterView, error) {
	first, err := fetchView(ctx, n.Target)
	if err != nil {
		return first, err
	}
	view := first
	if !first.IsCurrent() && first.Status.GetClusterId() != "" {
		view = searchCluster(ctx, first)
	}
	view.Node.calls.warned.Store(false)
	age, _ := messageAge(view.Status)
	view.Node.ReportAge(age)
	return view, nil
}

// fetchView requests the status on a new connection, without a warning about stale data.
func fetchView(ctx context.Context, target Target) (ClusterView, error) {
	n, err := Dial(target)
	if err != nil {
		return ClusterView{}, err
	}
	n.calls.warned.Store(true)
	status, err := n.Cluster.Status(ctx, &hoistv1.ClusterStatusRequest{})
	return ClusterView{Node: n, Status: status}, err
}

// searchCluster returns the view of the first current server of the same cluster that responds, or else first.
func searchCluster(ctx context.Context, first ClusterView) ClusterView {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var attempts sync.WaitGroup
	var once sync.Once
	found := first
	for _, addr := range alternativeAddresses(first) {
		attempts.Go(func() {
			target := first.Node.Target
			target.Addr, target.OnCall, target.OnTokenRejected = addr, nil, nil
			view, err := fetchView(ctx, target)
			if err == nil && view.IsCurrent() && view.Status.GetClusterId() == first.Status.GetClusterId() {
				once.Do(func() { found = view; cancel() })
			}
		})
	}
	attempts.Wait()
	if found.Status.GetNodeId() != first.Status.GetNodeId() {
		found.Bypassed = first.Status
	}
	return found
}

// alternativeAddresses returns an address for each connection to try. A command that uses TLS does not move to a member without it.
func alternativeAddresses(first ClusterView) []string {
	addrs := Addresses(first.Node.Addr)
	if len(addrs) == 1 { // it may be a load balancer
		addrs = slices.Repeat(addrs, connectionsToLeader)
	}
	usesTLS := strings.HasPrefix(first.Node.Base, "https://")
	for _, m := range first.Status.GetMembers() {
		if addr := m.GetApiAddr(); addr != "" && (!usesTLS || strings.HasPrefix(addr, "https://")) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}
