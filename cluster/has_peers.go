package cluster

// HasPeers reports whether the cluster has another server.
func (n *Node) HasPeers() bool { return len(n.servers()) > 1 }
