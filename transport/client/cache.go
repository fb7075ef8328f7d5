package client

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/system/sealed"
)

const (
	saveEvery       = time.Second     // minimum interval between saves
	refreshEvery    = time.Minute     // save interval when only Position.KnownAt has changed
	savePauseFactor = 10              // saving uses at most about a tenth of the time
	clockSlack      = 5 * time.Second // a file dated further in the future than this has an unknown age
)

// cacheMagic is the first line of a cache file and identifies its format version.
const cacheMagic = "hoist cache 1\n"

// cache is the checksummed file that persists one environment across restarts. It contains a format line, a JSON header line, and the flag
// and segment records.
type cache struct {
	path                string
	tenant, environment string // the file must match these
	token               string // prefix of the token's hash; set only if the token selects the environment
	tenantToken         string // the same prefix; set only if the token selects the tenant but not the environment
	logger              *slog.Logger
	failing             bool // the last save failed
	// historySince is when the replica last switched to another history. The revision of an older file is not comparable.
	historySince atomic.Pointer[time.Time]
}

func newCache(cfg ReplicaConfig) *cache {
	c := &cache{path: cfg.CacheFile, tenant: cfg.Tenant, environment: cfg.Environment, logger: cfg.Logger}
	sum := sha256.Sum256([]byte(cfg.Token))
	switch hash := hex.EncodeToString(sum[:8]); {
	case cfg.Environment == "" && cfg.Token != "":
		c.token = hash
	case cfg.Environment != "" && cfg.Tenant == "":
		c.tenantToken = hash
	}
	return c
}

// cacheHeader holds a snapshot's metadata. Its JSON field names are part of the file format and must not change.
type cacheHeader struct {
	Tenant      string   `json:"tenant"`
	Environment string   `json:"environment"`
	Token       string   `json:"token,omitempty"`
	TenantToken string   `json:"tenantToken,omitempty"` // absent in files of earlier releases
	Position    Position `json:"position"`
	Snapshot    uint64   `json:"snapshot"` // the snapshot's own revision
	ChangedAt   int64    `json:"changedAt"`
	Scope       uint64   `json:"scope"`
	Client      uint64   `json:"client"`
	Segment     uint64   `json:"segment"`
	Floor       uint64   `json:"floor"`
	Flags       int      `json:"flags"`
	Segments    int      `json:"segments"`
	// newest definition format that the writer supported; absent in the first release
	SchemaVersion int                   `json:"form,omitempty"`
	Unread        []string              `json:"unread,omitempty"`
	Tombstones    []evaluator.Tombstone `json:"tombstones,omitempty"`

	HasOwners      bool              `json:"hasOwners,omitempty"`
	Owners         map[string]string `json:"owners,omitempty"` // by flag key
	OwnerRevisions map[string]uint64 `json:"ownerRevisions,omitempty"`
}

// cacheState is the content of a cache file.
type cacheState struct {
	snapshot      *evaluator.Snapshot
	position      Position
	unread        []string // see Replica.Unreadable
	formatChanged bool     // the writer supported a different definition format, so a full snapshot is required
	tenantToken   string   // the writer's cache.tenantToken
}

// restore loads and serves the cache file. An unusable file is logged, and the replica starts without it.
func (r *Replica) restore() {
	k, err := r.cache.load()
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err != nil {
		r.logger.Warn("the cache file is not used", slog.String("file", r.cache.path), slog.Any("error", err))
		return
	}
	if ahead := time.Until(k.position.KnownAt); ahead > clockSlack {
		r.logger.Warn(
			"the cache file is from the future: the clock was set back since it was written, so its age is not known and counts as endless",
			slog.String("file", r.cache.path), slog.Duration("ahead", ahead))
		k.position.KnownAt = time.Unix(0, 0)
	}
	k.position.KnownAt = time.Now().Add(-max(0, time.Since(k.position.KnownAt))) // switch to the monotonic clock
	// Without a server, a rotated token cannot be distinguished from a token of another tenant. The file remains a fallback, but
	// resuming from it could mix the flags of two tenants.
	tenantUnknown := k.tenantToken != r.cache.tenantToken
	if tenantUnknown && k.tenantToken != "" {
		r.start.otherToken = true
		r.logger.Warn("the cache file was written with another token, and may belong to another tenant; set the option Tenant",
			slog.String("file", r.cache.path))
	}
	r.needsSnapshot.Store(k.formatChanged || tenantUnknown)
	r.setUnreadable(k.unread)
	r.publish(k.snapshot, k.position.Revision, true)
	r.setStatus(Status{Position: k.position, Err: errNotYet})
	r.start.restored = true
}

// runCacheSaver saves changes to the cache file after the first response, then every second, and when ctx ends. After each save it pauses
// for ten times the save's duration, which bounds the cost of a large environment on a slow disk. A kill waits for neither.
func (r *Replica) runCacheSaver(ctx context.Context, saved cacheState) {
	due := time.Now()
	tick := time.NewTicker(saveEvery)
	defer tick.Stop()
	killed := make(chan struct{}, 1)
	var watching sync.WaitGroup
	defer watching.Wait()
	restored := saved.snapshot
	watching.Add(1)
	go func() { defer watching.Done(); r.signalKills(ctx, restored, killed) }()
	for synced := r.start.synced.c; ; {
		first, stopping := false, false
		select {
		case <-synced:
			first, synced = true, nil
		case <-killed:
		case now := <-tick.C:
			if now.Before(due) {
				continue
			}
		case <-ctx.Done():
			stopping = true
		}
		began := time.Now()
		if next, ok := r.unsavedState(saved, stopping); ok {
			if r.cache.trySave(next) {
				saved = next
			}
			due = time.Now().Add(savePauseFactor * time.Since(began))
		}
		if first {
			r.start.saved.open()
		}
		if stopping {
			return
		}
	}
}

// signalKills signals each snapshot after seen that may switch a flag off, until ctx ends. killed must have a buffer.
func (r *Replica) signalKills(ctx context.Context, seen *evaluator.Snapshot, killed chan<- struct{}) {
	for {
		next, err := r.kills.live.Wait(ctx, seen)
		if err != nil {
			return
		}
		// A new history can be saved only with its position, which follows the snapshot.
		for status := r.state.Load(); status.Epoch != r.kills.live.Snapshot().Epoch(); status = r.state.Load() {
			select {
			case <-status.replaced:
			case <-ctx.Done():
				return
			}
		}
		if r.kills.isAhead() || maySwitchOff(seen, next) {
			select {
			case killed <- struct{}{}:
			default: // a save is already pending
			}
		}
		seen = next
	}
}

// isAhead reports whether kills are served early. Their snapshot has no revision of its own, so a difference does not list them.
func (e *earlyKills) isAhead() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.kills) > 0
}

// maySwitchOff reports whether next kills or disables a flag of seen, or cannot be compared with it, as after a recovery.
func maySwitchOff(seen, next *evaluator.Snapshot) bool {
	if next.Epoch() != seen.Epoch() {
		return seen.Epoch() != "" // the first flags are saved when the start completes
	}
	changes, isComparable := next.Since(seen.Revision())
	return !isComparable || slices.ContainsFunc(changes.Flags, func(f *evaluator.Compiled) bool {
		before, _, existed := seen.Flag(f.Key())
		return existed && !isSwitchedOff(before) && isSwitchedOff(f)
	})
}

// unsavedState returns the current state and reports whether it needs saving. It reads the position first, so that the snapshot contains
// every change up to that position. Early kills are saved too: a stream that resumes from that position sends their flags again.
func (r *Replica) unsavedState(saved cacheState, stopping bool) (cacheState, bool) {
	next := cacheState{position: r.Position()}
	next.snapshot, next.unread = r.kills.live.Snapshot(), r.Unreadable()
	if next.position.Epoch == "" || next.position.Epoch != next.snapshot.Epoch() {
		return cacheState{}, false
	}
	next.position.Revision = max(next.position.Revision, next.snapshot.Revision())
	old := next.position.KnownAt.Sub(saved.position.KnownAt)
	return next, next.snapshot != saved.snapshot || !slices.Equal(next.unread, saved.unread) || old >= refreshEvery || stopping && old > 0
}

// trySave saves k and reports whether it succeeded. It is retried every second, so only the first of consecutive failures logs a warning.
func (c *cache) trySave(k cacheState) bool {
	err := c.save(k)
	if err != nil {
		level := slog.LevelWarn
		if c.failing {
			level = slog.LevelDebug
		}
		c.logger.Log(context.Background(), level, "the cache file could not be written",
			slog.String("file", c.path), slog.Any("error", err))
	}
	c.failing = err != nil
	return err == nil
}

func (c *cache) save(k cacheState) error {
	if c.holdsNewerThan(k) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(c.path), 0o755); err != nil {
		return err
	}
	return sealed.Write(c.path, func(w io.Writer) error { return c.write(w, k) })
}

// holdsNewerThan reports whether another process has saved newer flags. A process whose server lags must not remove a kill from a shared
// file. An unusable file is never newer.
func (c *cache) holdsNewerThan(k cacheState) bool {
	data, err := sealed.Read(c.path)
	if err != nil {
		return false
	}
	h, _, err := c.decodeHeader(data)
	if err != nil || time.Until(h.Position.KnownAt) > clockSlack {
		return false
	}
	if since := c.historySince.Load(); h.Position.Epoch != k.position.Epoch || since != nil && !h.Position.KnownAt.After(*since) {
		return h.Position.KnownAt.After(k.position.KnownAt)
	}
	return h.Position.Revision > k.position.Revision || h.ChangedAt > k.snapshot.ChangedAt()
}

// write encodes the format line, the header, and each record as revision, length and body. Flags precede segments, and the header holds
// their counts.
func (c *cache) write(to io.Writer, k cacheState) error {
	p := k.snapshot.Parts()
	owners := map[string]string{}
	for _, f := range p.Flags {
		if f.Owner() != "" {
			owners[f.Key()] = f.Owner()
		}
	}
	head, err := json.Marshal(cacheHeader{
		Tenant:      c.tenant,
		Environment: c.environment,
		Token:       c.token,
		Position:    k.position,
		Snapshot:    p.Revision,
		ChangedAt:   p.ChangedAt,
		Scope:       p.ScopeRevision,
		Client:      p.ClientRevision,
		Segment:     p.SegmentRevision,
		Floor:       p.Floor,
		Flags: len(
			p.Flags,
		),
		Segments:       len(p.Segments),
		Tombstones:     p.Tombstones,
		SchemaVersion:  evaluator.NewestSchemaVersion,
		Unread:         k.unread,
		HasOwners:      !p.WithoutOwners,
		Owners:         owners,
		OwnerRevisions: p.OwnerRevisions,
		TenantToken:    c.tenantToken,
	})
	if err != nil {
		return err
	}
	w := bufio.NewWriter(to)
	w.WriteString(cacheMagic) //nolint:errcheck // a bufio.Writer remembers; Flush says it
	w.Write(head)             //nolint:errcheck // as above
	w.WriteByte('\n')         //nolint:errcheck // as above
	record := func(revision uint64, body []byte) {
		b := binary.AppendUvarint(w.AvailableBuffer(), revision)
		w.Write(binary.AppendUvarint(b, uint64(len(body)))) //nolint:errcheck // as above
		w.Write(body)                                       //nolint:errcheck // as above
	}
	for i, f := range p.Flags {
		record(p.FlagRevisions[i], f.Record())
	}
	for i, g := range p.Segments {
		record(p.SegmentRevisions[i], g.Record())
	}
	return w.Flush()
}

// load reads and decodes the file. It returns fs.ErrNotExist if the file is missing.
func (c *cache) load() (cacheState, error) {
	data, err := sealed.Read(c.path)
	if errors.Is(err, fs.ErrNotExist) {
		return cacheState{}, err
	}
	if err != nil {
		return cacheState{}, fmt.Errorf("%s: %w; it will be rewritten once a server responds", c.path, err)
	}
	k, err := c.decode(data)
	if err != nil {
		return cacheState{}, fmt.Errorf("%s: %w", c.path, err)
	}
	return k, nil
}

// decodeHeader returns the header and the encoded records. It rejects a file of another environment, because serving those flags would be
// worse than serving none.
func (c *cache) decodeHeader(data []byte) (h cacheHeader, records []byte, err error) {
	if !bytes.HasPrefix(data, []byte(cacheMagic)) {
		return h, nil, errors.New("is not a cache file of this version")
	}
	line, records, _ := bytes.Cut(data[len(cacheMagic):], []byte("\n"))
	if err := json.Unmarshal(line, &h); err != nil {
		return h, nil, fmt.Errorf("has an invalid header: %w", err)
	}
	if h.Tenant != c.tenant || h.Environment != c.environment {
		return h, nil, fmt.Errorf("holds environment %q of tenant %q; give every environment a file of its own", h.Environment, h.Tenant)
	}
	if h.Token != c.token {
		return h, nil, errors.New(
			"was written with another token, which may be for another environment; a client that names its environment keeps the file")
	}
	return h, records, nil
}

// decode is the inverse of write.
func (c *cache) decode(data []byte) (cacheState, error) {
	h, rest, err := c.decodeHeader(data)
	if err != nil {
		return cacheState{}, err
	}
	p := evaluator.Parts{
		Epoch: h.Position.Epoch, Revision: h.Snapshot, ChangedAt: h.ChangedAt, SegmentRevision: h.Segment, ScopeRevision: h.Scope,
		ClientRevision: h.Client, Floor: h.Floor, Tombstones: h.Tombstones, WithoutOwners: !h.HasOwners, OwnerRevisions: h.OwnerRevisions,
	}
	decodeWithOwner := func(body []byte) (*evaluator.Compiled, error) {
		return decodeOwnedFlag(body, func(key string) string { return h.Owners[key] })
	}
	p.Flags, p.FlagRevisions, rest, err = readRecords(rest, h.Flags, decodeWithOwner)
	if err != nil {
		return cacheState{}, err
	}
	p.Segments, p.SegmentRevisions, _, err = readRecords(rest, h.Segments, decodeSegment)
	if err != nil {
		return cacheState{}, err
	}
	// A writer that supported a different definition format omitted the records that it could not decode.
	grown := max(h.SchemaVersion, evaluator.FirstSchemaVersion) != evaluator.NewestSchemaVersion
	return cacheState{
		snapshot: evaluator.RestoreSnapshot(p), position: h.Position, unread: h.Unread, formatChanged: grown, tenantToken: h.TenantToken,
	}, nil
}

// readRecords reads n records. It skips those that it cannot decode, which occur after a downgrade; the server sends them again.
func readRecords[T any](data []byte, n int, decode func([]byte) (T, error)) (items []T, revisions []uint64, rest []byte, err error) {
	for range n {
		revision, a := binary.Uvarint(data)
		size, b := binary.Uvarint(data[max(a, 0):])
		if a <= 0 || b <= 0 || size > uint64(len(data)-a-b) {
			return nil, nil, nil, errors.New("ends within a record")
		}
		item, err := decode(data[a+b : a+b+int(size)])
		if err == nil {
			items, revisions = append(items, item), append(revisions, revision)
		}
		data = data[a+b+int(size):]
	}
	return items, revisions, data, nil
}
