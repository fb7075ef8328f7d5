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
	"github.com/hoistflags/hoist/fsm"
)

// keyringFile keeps the keys once they were changed; until then Config.GossipKey is the only one.
const keyringFile = "keyring.json"

// keyring holds the keys with which the servers encrypt what they tell each other. One key replaces another in three steps, each on all
// servers before the next begins:
//
//	install   the new key is accepted
//	use       it encrypts
//	remove    the old one is no longer accepted
type keyring struct {
	node   *Node
	gossip *memberlist.Keyring // nil: nothing is encrypted
	peers  *peer.Keys          // likewise

	mu      sync.Mutex
	saved   savedKeys
	removed atomic.Bool // a key was removed, and connections that began with it may be open
}

// savedKeys is keyring.json.
type savedKeys struct {
	Keys    []string `json:"keys"`              // hex; the first encrypts
	Removed []string `json:"removed,omitempty"` // ids of those that were taken out
}

// KeyID names a key in lists and logs without telling it.
func KeyID(key []byte) string {
	digest := sha256.Sum256(append([]byte("hoist gossip key "), key...))
	return hex.EncodeToString(digest[:6])
}

// open takes the keys of the last run. The configured key counts instead if it is new: then somebody stopped all servers and gave them
// another one. One that was removed from the keyring does not come back with an old file.
func (k *keyring) open() error {
	configured := k.node.cfg.GossipKey
	if len(configured) == 0 {
		return nil
	}
	k.saved = savedKeys{Keys: []string{hex.EncodeToString(configured)}}
	data, err := storage.ReadOptional(k.node.stores.Files, keyringFile)
	if err != nil {
		return fmt.Errorf("read %s: %w", keyringFile, err)
	}
	if data != nil {
		var last savedKeys
		if err := json.Unmarshal(data, &last); err != nil || len(last.Keys) == 0 {
			return fmt.Errorf("%s in the data directory is damaged: delete it, and give this server the gossip key that the others use", keyringFile)
		}
		switch {
		case slices.Contains(last.Removed, KeyID(configured)):
			k.node.log.Warn("the configured gossip key was removed from the keyring, and the keyring counts: put the new key into the file of every server", "configured", KeyID(configured), "used", last.ids()[0])
			k.saved = last
		case slices.Contains(last.Keys, k.saved.Keys[0]):
			k.saved = last
		default:
			k.node.log.Warn("the configured gossip key is a new one, so the keyring of the last run is not used", "configured", KeyID(configured))
		}
	}
	keys, err := k.saved.decode()
	if err != nil {
		return err
	}
	if k.gossip, err = memberlist.NewKeyring(keys, keys[0]); err != nil {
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

// ids names the keys, the one that encrypts first.
func (s savedKeys) ids() (ids []string) {
	keys, _ := s.decode() // what is saved was decoded before
	for _, key := range keys {
		ids = append(ids, KeyID(key))
	}
	return ids
}

// What can be done with keys.
const (
	KeyList    = "list"
	KeyInstall = "install"
	KeyUse     = "use"
	KeyRemove  = "remove"
)

// keyOrder asks a server to change its keys.
type keyOrder struct {
	Verb string `json:"verb"`
	Key  string `json:"key,omitempty"` // hex for install; otherwise an id
}

// ServerKeys are the keys that a server accepts.
type ServerKeys struct {
	Server string   `json:"server,omitempty"` // its name
	Keys   []string `json:"keys,omitempty"`   // ids, see KeyID; the first encrypts
	Error  string   `json:"error,omitempty"`  // why nothing is known of it, or nothing was changed
}

// carryOut changes the keys of this server. What was done before is done again without an error, so a step can be repeated until all
// servers have taken it.
func (k *keyring) carryOut(o keyOrder) ServerKeys {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.peers == nil {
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
			return ServerKeys{Keys: ids, Error: "the key does not have 64 hex digits"}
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
		return ServerKeys{Keys: ids, Error: "its release does not know this change"}
	}
	if err := k.replace(next); err != nil {
		return ServerKeys{Keys: ids, Error: err.Error()}
	}
	k.node.log.Info("the keys that servers share were changed", "change", o.Verb, "keys", next.ids())
	return ServerKeys{Keys: next.ids()}
}

// replace saves the keys first, so that a restart finds what the others know of this server.
func (k *keyring) replace(next savedKeys) error {
	data, err := json.Marshal(next)
	if err != nil {
		return err
	}
	if err := k.node.stores.Files.WriteFile(keyringFile, data); err != nil {
		return fmt.Errorf("write %s: %w", keyringFile, err)
	}
	keys, err := next.decode()
	if err != nil {
		return err
	}
	k.saved = next
	// memberlist encrypts with one key, and refuses to remove that one.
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

// hangUpRemoved ends the connections that may have begun with a removed key. It runs a moment after the removal, whose answer went over one
// of them.
func (k *keyring) hangUpRemoved() {
	if k.removed.Swap(false) {
		k.node.network.Reconnect()
	}
}

// HasKey tells whether this server accepts a key.
func (n *Node) HasKey(key []byte) bool {
	n.keyring.mu.Lock()
	defer n.keyring.mu.Unlock()
	return slices.Contains(n.keyring.saved.Keys, hex.EncodeToString(key))
}

// Keyring lists or changes the keys on all servers of the cluster: KeyList, KeyInstall, KeyUse, KeyRemove. key is the new key in hex for
// KeyInstall, and the id of one for KeyUse and KeyRemove. A step is refused while a server does not answer, or has not taken the step before.
func (n *Node) Keyring(ctx context.Context, verb, key string) ([]ServerKeys, error) {
	refuse := func(format string, args ...any) error {
		return &fsm.Error{Kind: fsm.KindIllegal, Op: "keyring." + verb, Detail: fmt.Sprintf(format, args...)}
	}
	if n.keyring.peers == nil || n.network == nil {
		return nil, refuse("this server has no gossip key: stop all servers and start them with one (gossip_key_file)")
	}
	all := n.keyring.everywhere(ctx, keyOrder{Verb: KeyList})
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
		return all, refuse("every server has to take part, and these do not: %s; start them, or remove those that never return", strings.Join(silent, ", "))
	case verb == KeyUse && len(without) > 0:
		return all, refuse("the key %s is missing on %s: install it first", key, strings.Join(without, ", "))
	case verb == KeyRemove && len(without) == len(all):
		return all, refuse("no server has the key %s", key)
	case verb == KeyRemove && len(using) > 0:
		return all, refuse("the key %s still encrypts what is sent by %s: use another one first", key, strings.Join(using, ", "))
	}
	all = n.keyring.everywhere(ctx, keyOrder{Verb: verb, Key: key})
	for _, s := range all {
		if s.Error != "" {
			return all, refuse("not every server took the step: %s: %s; repeat it", s.Server, s.Error)
		}
	}
	return all, nil
}

// keyringTime is how long a server may take to answer.
const keyringTime = 5 * time.Second

// everywhere has all servers carry an order out, and returns what they have then, by name.
func (k *keyring) everywhere(ctx context.Context, o keyOrder) []ServerKeys {
	ctx, cancel := context.WithTimeout(ctx, keyringTime)
	defer cancel()
	servers := k.node.servers()
	all := make([]ServerKeys, len(servers))
	var asking sync.WaitGroup
	for i, s := range servers {
		asking.Go(func() {
			id := string(s.ID)
			if id == k.node.id() {
				all[i] = k.carryOut(o)
			} else {
				all[i] = k.ask(ctx, id, o)
			}
			all[i].Server = cmp.Or(k.node.membership.nameOf(id), id)
		})
	}
	asking.Wait()
	slices.SortFunc(all, func(a, b ServerKeys) int { return strings.Compare(a.Server, b.Server) })
	return all
}

func (k *keyring) ask(ctx context.Context, id string, o keyOrder) (s ServerKeys) {
	body, err := json.Marshal(o)
	if err == nil {
		order := body
		body, err = k.node.network.Ask(ctx, id, k.node.peers.addressOf(id), kindKeyring, order)
		// A removed key ends the connections that began with it. What was done before is done again without harm.
		if errors.Is(err, peer.ErrNoAnswer) && ctx.Err() == nil {
			body, err = k.node.network.Ask(ctx, id, k.node.peers.addressOf(id), kindKeyring, order)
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
