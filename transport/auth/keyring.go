package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/system/backoff"
	"github.com/hoistflags/hoist/internal/system/sealed"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/source"
)

const (
	keyringIdleTimeout = 15 * time.Second // a stream that misses three heartbeats is considered dead
	keyringClose       = 5 * time.Second  // how long Close waits
	// keyringRecovery is how long after a failure a heartbeat proves a recovery. An upstream sends none if its data is older than 15 s.
	keyringRecovery = 20 * time.Second
)

// KeyringConfig configures a Keyring. Addresses and Environments are required.
type KeyringConfig struct {
	Addresses    []string           // base URLs of servers or edges; the next one is tried when one fails
	HTTPClient   connect.HTTPClient // nil: the keyring creates its own, and Close closes its connections
	TLS          client.TLSFiles    // for https:// addresses; not used with a custom HTTPClient
	Token        string             // a token of kind edge
	Tenant       string
	Environments []string     // environments whose tokens to replicate; Token must cover all of them
	CacheFile    string       // persists the token hashes for use at startup; empty: no cache
	Logger       *slog.Logger // nil: discard
}

// Keyring replicates the hashes of the valid tokens for a set of environments. An edge uses it to authenticate clients locally, and keeps
// using the last known tokens while its upstream is unreachable. It is safe for concurrent use.
type Keyring struct {
	cfg         KeyringConfig
	nodes       []*client.Services           // one per address, in the same order
	ownedClient *http.Client                 // nil if the caller supplied the HTTP client
	state       atomic.Pointer[keyringState] // replaced atomically; written during OpenKeyring, then only by the stream goroutine
	stop        context.CancelFunc
	done        chan struct{}         // closed when the stream goroutine exits
	status      atomic.Pointer[error] // the last stream error; nil while connected

	upstream    atomic.Pointer[client.Services] // the current upstream; nil before the first message
	firstUpdate chan struct{}                   // see FirstUpdate

	outageBegan time.Time // of the first failure since an upstream confirmed the tokens, or zero; owned by the stream goroutine
}

// keyringState is one version of the token set. epoch and revision are the cluster's position, and are unset if the upstream, or the
// release that wrote the cache file, does not provide a position.
type keyringState struct {
	version  uint64 // incremented by every complete message and by loading the cache file; 0: no tokens yet
	epoch    string
	revision uint64 // revision of the last token change
	tokens   []*fsm.Token
	cached   bool          // loaded from the cache file, which may have been written for other environments
	replaced chan struct{} // closed when this version is replaced
}

// OpenKeyring starts the subscription and returns immediately. Tokens from the cache file are valid from the start. Without one, Known
// reports when the first tokens have arrived.
func OpenKeyring(cfg KeyringConfig) (*Keyring, error) {
	if len(cfg.Addresses) == 0 || len(cfg.Environments) == 0 {
		return nil, errors.New("KeyringConfig: name at least one server and one environment")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	k := &Keyring{cfg: cfg, done: make(chan struct{}), firstUpdate: make(chan struct{})}
	if cfg.HTTPClient == nil {
		var err error
		k.ownedClient, err = client.NewHTTPClientWith(cfg.TLS)
		if err != nil {
			return nil, err
		}
		cfg.HTTPClient = k.ownedClient
	}
	for _, address := range cfg.Addresses {
		node, err := client.OpenServices(client.ServicesConfig{
			Address:     address,
			HTTPClient:  cfg.HTTPClient,
			Token:       cfg.Token,
			Tenant:      cfg.Tenant,
			Environment: cfg.Environments[0],
		})
		if err != nil {
			return nil, err
		}
		k.nodes = append(k.nodes, node)
	}
	k.state.Store(&keyringState{replaced: make(chan struct{})})
	k.restore()
	ctx, stop := context.WithCancel(context.Background())
	k.stop = stop
	go func() {
		defer close(k.done)
		k.run(ctx)
	}()
	return k, nil
}

// Version returns a counter that increases whenever the tokens change. The epoch is always empty, because the counter is local.
func (k *Keyring) Version() (epoch string, revision uint64) { return "", k.state.Load().version }

// Tokens returns the tokens, including those known to be revoked, and their version.
func (k *Keyring) Tokens() (epoch string, revision uint64, all []*fsm.Token) {
	held := k.state.Load()
	return "", held.version, held.tokens
}

// Changed returns a channel that closes when the tokens change. Call it before reading the tokens, so that no change is missed.
func (k *Keyring) Changed() <-chan struct{} { return k.state.Load().replaced }

// Position returns the cluster position of the last token change. If b is outdated it returns zero values, and the next message carries the
// position.
func (k *Keyring) Position(b *TokenSet) (epoch string, revision uint64) {
	if held := k.state.Load(); held.version == b.revision {
		return held.epoch, held.revision
	}
	return "", 0
}

// Known reports whether tokens have been loaded from an upstream or the cache file. Until then no client can authenticate.
func (k *Keyring) Known() bool { return k.state.Load().version > 0 }

// FirstUpdate returns a channel that closes when the first tokens have arrived from an upstream, replacing those of the cache file.
func (k *Keyring) FirstUpdate() <-chan struct{} { return k.firstUpdate }

// Err returns why the tokens may be stale, or nil while the stream is connected.
func (k *Keyring) Err() error {
	if why := k.status.Load(); why != nil {
		return *why
	}
	return nil
}

// Close ends the subscription. It returns an error if that takes more than 5 s.
func (k *Keyring) Close() error {
	k.stop()
	timeout := time.NewTimer(keyringClose)
	defer timeout.Stop()
	select {
	case <-k.done:
	case <-timeout.C:
		return fmt.Errorf("the token stream did not stop within %s", keyringClose)
	}
	if k.ownedClient != nil {
		k.ownedClient.CloseIdleConnections()
	}
	return nil
}

// run keeps one stream open, failing over to each address in turn. It starts at a random address to spread edges across the cluster. A
// stream that the server ends cleanly is not a failure: it is reopened promptly, and Err stays nil.
func (k *Keyring) run(ctx context.Context) {
	failures := 0
	for node := rand.IntN(len(k.nodes)); ctx.Err() == nil; node = (node + 1) % len(k.nodes) {
		heard, err := k.follow(ctx, k.nodes[node])
		if heard {
			failures = 0
		}
		if ctx.Err() != nil {
			return
		}
		pause := backoff.Delay(failures, time.Since(cmp.Or(k.outageBegan, time.Now())))
		if k.state.Load().epoch != "" && connect.CodeOf(err) != connect.CodeUnauthenticated {
			pause = backoff.Resume(failures, len(k.nodes))
		}
		if planned := heard && errors.Is(err, errEnded); !planned {
			k.status.Store(&err)
			if !heard && k.outageBegan.IsZero() { // a broken stream is harmless if the next one delivers the tokens
				k.outageBegan = time.Now()
				k.cfg.Logger.Warn("token stream failed; using the last known tokens",
					slog.String("upstream", k.cfg.Addresses[node]), slog.Any("error", err))
			}
			failures++
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
		// A server that is cut off ends the stream cleanly, and a load balancer can choose another server only for a new connection.
		if k.ownedClient != nil {
			k.ownedClient.CloseIdleConnections()
		}
	}
}

// follow reads one stream to its end.
func (k *Keyring) follow(ctx context.Context, node *client.Services) (heard bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	alarm := time.AfterFunc(keyringIdleTimeout, func() { cancel(errIdle) })
	defer alarm.Stop()
	stream, err := node.Tokens.Follow(ctx, &hoistv1.FollowTokensRequest{Environments: k.cfg.Environments})
	if err != nil {
		return false, cmp.Or(idleError(ctx), err)
	}
	defer stream.Close() //nolint:errcheck // the stream is over, why is returned
	for stream.Receive() {
		alarm.Reset(keyringIdleTimeout)
		stale := stream.ResponseHeader().Get("Hoist-Age-Ms") != ""
		if held := k.state.Load().epoch; !heard && stale && held != "" && held != stream.Msg().GetEpoch() {
			return false, errStaleEpoch
		}
		if err := k.applyMessage(stream.Msg(), !heard); err != nil {
			return heard, err
		}
		heard = true
		if k.endsOutage(stream.Msg()) {
			k.outageBegan = time.Time{}
		}
		if k.upstream.Swap(node) == nil {
			close(k.firstUpdate)
		}
		k.status.Store(nil)
	}
	return heard, cmp.Or(idleError(ctx), stream.Err(), errEnded)
}

// endsOutage reports whether a message shows that its upstream is current. Tokens that the leader has confirmed have revision 0.
func (k *Keyring) endsOutage(m *hoistv1.FollowTokensResponse) bool {
	if m.GetComplete() {
		return m.GetRevision() == 0
	}
	return time.Since(k.outageBegan) > keyringRecovery
}

var (
	errEnded      = errors.New("the stream ended")
	errIdle       = fmt.Errorf("no data received for %s", keyringIdleTimeout)
	errStaleEpoch = errors.New("the upstream is stale and has the tokens of another epoch, which may be older than this edge's")
	errNoUpstream = errors.New("no upstream has responded yet")
)

func idleError(ctx context.Context) error {
	if cause := context.Cause(ctx); errors.Is(cause, errIdle) {
		return cause
	}
	return nil
}

// applyMessage replaces the tokens with those of a complete message, and ignores heartbeats. It rejects a message from a lagging upstream,
// which would reinstate revoked tokens. Revision 0 is always accepted, which lets a current upstream replace tokens from before a disk
// rollback. first is set for the first message of a stream.
func (k *Keyring) applyMessage(m *hoistv1.FollowTokensResponse, first bool) error {
	if !m.GetComplete() {
		return nil
	}
	if held := k.state.Load(); m.GetEpoch() == held.epoch && m.GetRevision() > 0 && m.GetRevision() < held.revision {
		return fmt.Errorf("the upstream's tokens (revision %d) are older than this edge's (revision %d)", m.GetRevision(), held.revision)
	}
	if m.GetOpen() && len(m.GetTokens())+len(m.GetScopedTokens()) == 0 {
		k.cfg.Logger.Warn(
			"the upstream has authentication disabled and no tokens, so this edge rejects all clients; start this edge with --insecure-no-auth too, or the upstream without it",
		)
	}
	var tokens []*fsm.Token
	for _, record := range slices.Concat(m.GetTokens(), m.GetScopedTokens()) {
		t := &fsm.Token{}
		if err := json.Unmarshal(record, t); err != nil { // skip a token of a newer kind, so that revocations of other tokens still apply
			k.cfg.Logger.Warn("a token requires a newer release and is rejected by this edge", slog.Any("error", err))
			continue
		}
		tokens = append(tokens, t)
	}
	tokens = append(tokens, k.state.Load().revokedTokens(m, tokens)...)
	k.replace(keyringState{epoch: m.GetEpoch(), revision: m.GetRevision(), tokens: tokens})
	k.save(tokens, cachedPosition{Epoch: m.GetEpoch(), Revision: m.GetRevision()})
	return nil
}

// replace publishes a new version. Unchanged tokens keep their pointers, because the Authenticator detects changes by pointer comparison.
func (k *Keyring) replace(next keyringState) {
	old := k.state.Load()
	known := map[string]*fsm.Token{}
	for _, t := range old.tokens {
		known[t.ID] = t
	}
	for i, t := range next.tokens {
		if before := known[t.ID]; before != nil && before.Revision == t.Revision &&
			before.Digest == t.Digest && before.RevokedAt == t.RevokedAt {
			next.tokens[i] = before
		}
	}
	next.version, next.replaced = old.version+1, make(chan struct{})
	k.state.Store(&next)
	close(old.replaced)
}

// cachedToken is a token in the cache file. The digest of a scoped SDK key is in ScopedDigest.
type cachedToken struct {
	fsm.Token
	ScopedDigest string `json:"scopedDigest,omitempty"`
	// Position is set in one additional entry, which is not a token.
	Position *cachedPosition `json:"position,omitempty"`
}

// cachedPosition is the cluster position of the tokens in the cache file. A restarted edge needs it to reject the older tokens of a lagging
// upstream.
type cachedPosition struct {
	Epoch    string `json:"epoch"`
	Revision uint64 `json:"revision"`
}

// save writes the token hashes to the cache file. A failure is only logged: the edge keeps serving, but could not authenticate clients
// after a restart without its upstream.
func (k *Keyring) save(tokens []*fsm.Token, position cachedPosition) {
	if k.cfg.CacheFile == "" {
		return
	}
	sorted := make([]cachedToken, len(tokens))
	for i, t := range tokens {
		sorted[i].Token = *t
		if source.NewFilter(&t.Grant) != nil {
			sorted[i].Digest, sorted[i].ScopedDigest = "", t.Digest
		}
	}
	slices.SortFunc(sorted, func(a, b cachedToken) int { return cmp.Compare(a.ID, b.ID) })
	sorted = append(sorted, cachedToken{Position: &position})
	data, err := json.Marshal(sorted, json.Deterministic(true), jsontext.Multiline(true))
	if err == nil {
		err = sealed.Write(k.cfg.CacheFile, func(w io.Writer) error { _, err := w.Write(data); return err })
	}
	if err != nil {
		k.cfg.Logger.Error("cannot write the token cache; after a restart without an upstream, all clients will be rejected",
			slog.Any("error", err))
	}
}

// restore loads the cache file. An unreadable file is logged, and overwritten by the next complete message.
func (k *Keyring) restore() {
	if k.cfg.CacheFile == "" {
		return
	}
	data, err := sealed.Read(k.cfg.CacheFile)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var cached []cachedToken
	if err == nil {
		err = json.Unmarshal(data, &cached)
	}
	if err != nil {
		k.cfg.Logger.Error("cannot read the token cache; fetching the tokens from the upstream", slog.Any("error", err))
		return
	}
	state := keyringState{cached: true}
	for _, t := range cached {
		if t.Position != nil {
			state.epoch, state.revision = t.Position.Epoch, t.Position.Revision
			continue
		}
		t.Digest = cmp.Or(t.ScopedDigest, t.Digest)
		state.tokens = append(state.tokens, &t.Token)
	}
	k.replace(state)
}

// EmptyKeyring returns a keyring without tokens or an upstream, for an edge with authentication disabled.
func EmptyKeyring() *Keyring {
	k := &Keyring{}
	k.state.Store(&keyringState{replaced: make(chan struct{})})
	return k
}

// Health reports whether clients can authenticate. detail describes any problem with the tokens.
func (k *Keyring) Health() (ok bool, detail string) {
	why := k.Err()
	if !k.Known() {
		return false, "tokens: none are known, so all clients are rejected: " + cmp.Or(why, errNoUpstream).Error()
	}
	if why != nil {
		detail = "tokens: disconnected, using the last known tokens: " + why.Error()
	}
	return true, detail
}
