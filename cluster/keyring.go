package cluster

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/hoistflags/hoist/cluster/peer"
	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm/model"
)

// keyringFile stores the keys after the first change. Until then, the configured key is the only key.
const keyringFile = "keyring.json"

// keyring holds the keys that encrypt traffic between servers. Key rotation has three steps, and each must complete on all servers before
// the next begins:
//
//	install   the new key is accepted
//	use       the new key becomes primary and encrypts outgoing traffic
//	remove    the old key is no longer accepted
type keyring struct {
	node   *Node
	gossip *memberlist.Keyring // empty without encryption
	peers  *peer.Keys          // empty without encryption

	wasAlone bool // the stored data is that of a cluster of only this server; set before open

	adoption keyAdoption

	mu      sync.Mutex
	saved   savedKeys
	removed atomic.Bool // a key was removed, and connections established with it may still be open
}

// savedKeys is keyring.json.
type savedKeys struct {
	Keys    []string `json:"keys"`              // hex; the first is the primary key
	Removed []string `json:"removed,omitempty"` // IDs of removed keys
}

// KeyID returns a fingerprint that identifies a key in lists and logs without revealing it.
func KeyID(key []byte) string {
	digest := sha256.Sum256(append([]byte("hoist gossip key "), key...))
	return hex.EncodeToString(digest[:6])
}

// open loads the saved keyring. A configured key that the keyring has never held replaces it, because that means that an operator stopped
// all servers and gave them a new key. A removed key is not reinstated by a stale configuration file.
func (k *keyring) open() error {
	configured, err := k.configuredKey()
	if err != nil {
		return err
	}
	if len(configured) == 0 {
		k.gossip = &memberlist.Keyring{}
		k.peers, err = peer.NewKeys(nil)
		return err
	}
	k.saved = savedKeys{Keys: []string{hex.EncodeToString(configured)}}
	data, err := storage.ReadOptional(k.node.stores.Files, keyringFile)
	if err != nil {
		return fmt.Errorf("read %s: %w", keyringFile, err)
	}
	if data != nil {
		var last savedKeys
		if err := json.Unmarshal(data, &last); err != nil || len(last.Keys) == 0 {
			return fmt.Errorf("%s in the data directory is damaged: delete it, and give this server the gossip key that the others use",
				keyringFile)
		}
		switch {
		case slices.Contains(last.Removed, KeyID(configured)):
			const message = "the configured gossip key was removed from the keyring, which takes precedence: put the new key into the key file of every server"
			k.node.log.Warn(message, "configured", KeyID(configured), "used", last.ids()[0])
			k.saved = last
		case slices.Contains(last.Keys, k.saved.Keys[0]):
			k.saved = last
		default:
			k.node.log.Warn("the configured gossip key is new, so the saved keyring is ignored", "configured", KeyID(configured))
		}
	}
	keys, err := k.saved.decode()
	if err != nil {
		return err
	}
	k.gossip, err = memberlist.NewKeyring(keys, keys[0])
	if err != nil {
		return fmt.Errorf("%w: gossip key: %w", ErrConfig, err)
	}
	k.peers, err = peer.NewKeys(keys)
	return err
}

func (s savedKeys) decode() (keys [][]byte, err error) {
	for _, text := range s.Keys {
		key, err := hex.DecodeString(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", keyringFile, err)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// ids returns the key IDs, primary key first.
func (s savedKeys) ids() (ids []string) {
	keys, _ := s.decode() // the keys were already decoded successfully
	for _, key := range keys {
		ids = append(ids, KeyID(key))
	}
	return ids
}

// Keyring operations.
const (
	KeyList    = "list"
	KeyInstall = "install"
	KeyUse     = "use"
	KeyRemove  = "remove"
)

// keyRequest asks a server to list or change its keys.
type keyRequest struct {
	Verb string `json:"verb"`
	Key  string `json:"key,omitempty"` // the hex key for install, otherwise a key ID
}

// ServerKeys are the keys that a server accepts.
type ServerKeys struct {
	Server string   `json:"server,omitempty"` // node name
	Keys   []string `json:"keys,omitempty"`   // key IDs (see KeyID), primary key first
	Error  string   `json:"error,omitempty"`  // why the server's keys are unknown or were not changed
}

// execute applies a key request to this server. It is idempotent, so a step can be retried until all servers have completed it.
func (k *keyring) execute(o keyRequest) ServerKeys {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.peers.IsEmpty() {
		return ServerKeys{Error: "it has no gossip key"}
	}
	next := savedKeys{Keys: slices.Clone(k.saved.Keys), Removed: slices.Clone(k.saved.Removed)}
	ids := next.ids()
	at := slices.Index(ids, o.Key)
	switch o.Verb {
	case KeyList:
		return ServerKeys{Keys: ids}
	case KeyInstall:
		key, err := hex.DecodeString(o.Key)
		if err != nil || len(key) != 32 {
			return ServerKeys{Keys: ids, Error: "invalid key: expected 64 hex digits"}
		}
		if at = slices.Index(ids, KeyID(key)); at < 0 {
			next.Keys = append(next.Keys, hex.EncodeToString(key))
		}
		next.Removed = slices.DeleteFunc(next.Removed, func(id string) bool { return id == KeyID(key) })
	case KeyUse:
		if at < 0 {
			return ServerKeys{Keys: ids, Error: "it does not have the key " + o.Key}
		}
		key := next.Keys[at]
		next.Keys = slices.Insert(slices.Delete(next.Keys, at, at+1), 0, key)
	case KeyRemove:
		if at == 0 {
			return ServerKeys{Keys: ids, Error: "the key " + o.Key + " encrypts"}
		}
		if at > 0 {
			next.Keys = slices.Delete(next.Keys, at, at+1)
			next.Removed = append(next.Removed, o.Key)
		}
	default:
		return ServerKeys{Keys: ids, Error: "its release does not support this operation"}
	}
	if err := k.replaceKeys(next); err != nil {
		return ServerKeys{Keys: ids, Error: err.Error()}
	}
	k.node.log.Info("the keyring was changed", "change", o.Verb, "keys", next.ids())
	return ServerKeys{Keys: next.ids()}
}

// replaceKeys persists the keys before activating them, so that a restart finds the keys that peers expect this server to have.
func (k *keyring) replaceKeys(next savedKeys) error {
	data, err := json.Marshal(next)
	if err != nil {
		return err
	}
	if err := k.node.stores.Files.WriteFile(keyringFile, data); err != nil {
		return fmt.Errorf("write %s: %w", keyringFile, err)
	}
	return k.activate(next)
}

// activate makes gossip and new connections use the keys. The caller holds mu.
func (k *keyring) activate(next savedKeys) error {
	keys, err := next.decode()
	if err != nil {
		return err
	}
	k.saved = next
	// Switch the primary key before removing keys: memberlist cannot remove its primary key.
	for _, key := range keys {
		err = errors.Join(err, k.gossip.AddKey(key))
	}
	err = errors.Join(err, k.gossip.UseKey(keys[0]))
	for _, old := range k.gossip.GetKeys() {
		if !slices.Contains(next.Keys, hex.EncodeToString(old)) {
			err = errors.Join(err, k.gossip.RemoveKey(old))
			k.removed.Store(true)
		}
	}
	return errors.Join(err, k.peers.Set(keys))
}

// reconnectAfterRemoval closes the connections that may have been established with a removed key. It runs shortly after the removal,
// because the response to that request travels over one of them.
func (k *keyring) reconnectAfterRemoval() {
	if k.removed.Swap(false) {
		k.node.network.Reconnect()
	}
}

// wasRemoved reports whether this server has removed the key with this ID. Repeating that removal succeeds, because its response may have
// been lost with the connections that it closed.
func (k *keyring) wasRemoved(id string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Contains(k.saved.Removed, id)
}

// HasKey reports whether this server accepts key.
func (n *Node) HasKey(key []byte) bool {
	n.keyring.mu.Lock()
	defer n.keyring.mu.Unlock()
	return slices.Contains(n.keyring.saved.Keys, hex.EncodeToString(key))
}

// Keyring runs KeyList, KeyInstall, KeyUse or KeyRemove on all servers. key is the new key in hex for KeyInstall, and a key ID for KeyUse
// and KeyRemove. A change is rejected while any server is unreachable or has not completed the previous step.
func (n *Node) Keyring(ctx context.Context, verb, key string) ([]ServerKeys, error) {
	reject := func(format string, args ...any) error {
		return &model.Error{Kind: model.KindIllegal, Op: "keyring." + verb, Detail: fmt.Sprintf(format, args...)}
	}
	if n.keyring.peers.IsEmpty() || n.network == nil {
		return nil, reject("this server has no gossip key: stop all servers and start them with one (gossip_key_file)")
	}
	all := n.keyring.broadcast(ctx, keyRequest{Verb: KeyList})
	if verb == KeyList {
		return all, nil
	}
	var silent, without, using []string
	for _, s := range all {
		switch at := slices.Index(s.Keys, key); {
		case s.Error != "":
			silent = append(silent, s.Server+" ("+s.Error+")")
		case at < 0:
			without = append(without, s.Server)
		case at == 0:
			using = append(using, s.Server)
		}
	}
	switch {
	case len(silent) > 0:
		return all, reject("every server has to take part, and these do not: %s; start them, or remove those that never return",
			strings.Join(silent, ", "))
	case verb == KeyUse && len(without) > 0:
		return all, reject("the key %s is missing on %s: install it first", key, strings.Join(without, ", "))
	case verb == KeyRemove && len(without) == len(all) && !n.keyring.wasRemoved(key):
		return all, reject("no server has the key %s", key)
	case verb == KeyRemove && len(using) > 0:
		return all, reject("the key %s still encrypts what is sent by %s: use another one first", key, strings.Join(using, ", "))
	}
	all = n.keyring.broadcast(ctx, keyRequest{Verb: verb, Key: key})
	for _, s := range all {
		if s.Error != "" {
			return all, reject("the step did not complete on every server: %s: %s; repeat it", s.Server, s.Error)
		}
	}
	return all, nil
}

// keyringTimeout is how long a server may take to respond to a key request.
const keyringTimeout = 5 * time.Second

// broadcast executes a request on all servers and returns their resulting keys, sorted by server name.
func (k *keyring) broadcast(ctx context.Context, o keyRequest) []ServerKeys {
	ctx, cancel := context.WithTimeout(ctx, keyringTimeout)
	defer cancel()
	servers := k.node.servers()
	all := make([]ServerKeys, len(servers))
	var request sync.WaitGroup
	for i, s := range servers {
		request.Go(func() {
			id := string(s.ID)
			if id == k.node.id() {
				all[i] = k.execute(o)
			} else {
				all[i] = k.sendRequest(ctx, id, o)
			}
			all[i].Server = cmp.Or(k.node.membership.nameOf(id), id)
		})
	}
	request.Wait()
	slices.SortFunc(all, func(a, b ServerKeys) int { return strings.Compare(a.Server, b.Server) })
	return all
}

func (k *keyring) sendRequest(ctx context.Context, id string, o keyRequest) (s ServerKeys) {
	body, err := json.Marshal(o)
	if err == nil {
		order := body
		body, err = k.node.network.Request(ctx, id, k.node.peers.addressOf(id), kindKeyring, order)
		// Removing a key closes the connections that used it. Requests are idempotent, so retry once.
		if errors.Is(err, peer.ErrNoResponse) && ctx.Err() == nil {
			body, err = k.node.network.Request(ctx, id, k.node.peers.addressOf(id), kindKeyring, order)
		}
	}
	if err == nil {
		err = json.Unmarshal(body, &s)
	}
	if err != nil {
		return ServerKeys{Error: err.Error()}
	}
	return s
}
