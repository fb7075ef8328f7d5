package cluster

import (
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/cluster/storage"
)

// DefaultKeyFile is the file in the data directory that holds the key from Config.DefaultKey, in hex.
const DefaultKeyFile = "gossip.key"

// configuredKey returns Config.GossipKey, or else the default key, or nil to run without a key.
//
// Only a new server and the only server of a cluster start with a default key. A member of a cluster without a key would lose contact
// with the others, so it leaves that to [keyring.adoptDefaultKey].
func (k *keyring) configuredKey() ([]byte, error) {
	n := k.node
	if len(n.cfg.GossipKey) > 0 || n.cfg.DefaultKey == nil || n.cfg.Insecure {
		return n.cfg.GossipKey, nil
	}
	stored, err := storage.ReadOptional(n.stores.Files, DefaultKeyFile)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", DefaultKeyFile, err)
	}
	if stored != nil {
		key, err := hex.DecodeString(strings.TrimSpace(string(stored)))
		if err != nil || len(key) != 32 {
			return nil, fmt.Errorf("%s in the data directory is damaged: copy it from another server, or delete it if this "+
				"is the only server", DefaultKeyFile)
		}
		return key, nil
	}
	hasData, err := raft.HasExistingState(n.logs, n.disk, n.stores.Snapshots)
	if err != nil {
		return nil, fmt.Errorf("inspect the log: %w", err)
	}
	if (hasData || n.joining.rejoining) && !k.wasAlone {
		k.adoption.isPending = true
		return nil, nil
	}
	key := n.cfg.DefaultKey()
	if err := k.storeDefaultKey(key); err != nil {
		if !hasData {
			return nil, fmt.Errorf("write %s: %w", DefaultKeyFile, err)
		}
		// A server with a full disk must still serve its data.
		n.log.Error("cannot store the gossip key; restart this server before you add another", "error", err)
	}
	return key, nil
}

func (k *keyring) storeDefaultKey(key []byte) error {
	return k.node.stores.Files.WriteFile(DefaultKeyFile, []byte(hex.EncodeToString(key)+"\n"))
}

// isKeyless reports whether any process that can reach the ports can join the cluster.
func (n *Node) isKeyless() bool { return !n.cfg.standalone() && n.keyring.peers.IsEmpty() }
