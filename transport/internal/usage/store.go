package usage

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/peers"
)

// Intervals of a Store's background work.
const (
	drainInterval   = 5 * time.Second
	saveInterval    = time.Minute // bounds what a crash loses
	compactInterval = 10 * time.Minute
)

// Config configures a Store.
type Config struct {
	Dir    string            // empty: the counts are kept in memory
	State  func() *fsm.State // returns the server's current state
	Peers  peers.Cluster
	Roster *peers.Roster // may be nil
	Logger *slog.Logger
}

// Store holds the usage that one server has counted or received, and queries the other servers for theirs. It is safe for concurrent use.
type Store struct {
	cfg   Config
	files files
	reads chan struct{} // limits concurrent reads of files

	// accepting is locked for reading while a batch is counted, and for writing by Close.
	accepting sync.RWMutex
	closed    bool

	mu        sync.Mutex // guards the fields below
	meters    map[model.Scope]*Meter
	histories map[string]*history // by directory
	sessions  sessions
	status    status

	// Only the goroutine that calls Run, and then Close, uses these fields.
	purged  map[string]flagCensus // by directory
	failing bool                  // the last save failed, and that was logged
}

// flagCensus is the number of flags in an environment at a revision. It shows later whether any of them was deleted.
type flagCensus struct {
	revision uint64
	flags    int
}

// Open returns the store of a server, and registers its handlers with the cluster. Usage must never prevent a server from serving, so
// unreadable files are logged and reported as gaps. The caller must call Close.
func Open(cfg Config) *Store {
	s := &Store{
		cfg:       cfg,
		files:     diskFiles(cfg.Dir),
		reads:     make(chan struct{}, 2),
		meters:    map[model.Scope]*Meter{},
		histories: map[string]*history{},
		purged:    map[string]flagCensus{},
	}
	if cfg.Dir == "" {
		s.files = &memoryFiles{data: map[string][]byte{}}
	} else if err := os.MkdirAll(filepath.Dir(cfg.Dir), 0o700); err != nil {
		s.logSave(err)
	}
	s.loadStatus()
	s.logSave(s.saveStatus(true))
	cfg.Peers.HandleQuery(readTopic, s.serveRead)
	cfg.Peers.HandleQuery(claimTopic, s.serveClaim)
	return s
}

// directoryOf returns the name of an environment's directory. It starts with the creation revision, so an environment that is deleted and
// created again has no counts. The keys are hashed, because file systems differ in case sensitivity and in the length of names.
func directoryOf(env *fsm.Environment) string {
	digest := sha256.Sum256([]byte(env.Tenant() + "/" + env.Key()))
	return fmt.Sprintf("%d-%x", env.Created(), digest[:12])
}

// creationOf returns the creation revision in the name of an environment's directory.
func creationOf(dir string) (created uint64, ok bool) {
	number, _, found := strings.Cut(dir, "-")
	created, err := strconv.ParseUint(number, 10, 64)
	return created, found && err == nil
}

func (s *Store) history(dir string) *history {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.histories[dir] == nil {
		s.histories[dir] = &history{files: s.files, dir: dir, logger: s.cfg.Logger, open: map[int64]*openHour{}}
	}
	return s.histories[dir]
}

// Meter implements Sink.
func (s *Store) Meter(scope model.Scope) *Meter {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.meters[scope] == nil {
		s.meters[scope] = &Meter{}
	}
	return s.meters[scope]
}

// Forget implements Sink.
func (s *Store) Forget(scope model.Scope) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.meters, scope)
}

// add counts usage of the given age. Usage from before the current hour counts at the start of that hour, because past hours are immutable.
func (s *Store) add(scope model.Scope, u *hoistv1.ApplicationUsage, ageMs int64) {
	s.addWith(scope, u, ageMs, nil)
}

// addWith is add with the creation revisions of flags that may have been deleted since they were evaluated.
func (s *Store) addWith(scope model.Scope, u *hoistv1.ApplicationUsage, ageMs int64, deleted map[string]uint64) {
	env, ok := s.cfg.State().Environment(scope.Tenant, scope.Environment)
	if !ok {
		return
	}
	now := time.Now().Unix()
	s.history(directoryOf(env)).update(now, func(b *block) {
		b.addReport(u, func(key string) (uint64, bool) {
			if r, ok := env.Flag(key); ok {
				return r.Created, true
			}
			created, ok := deleted[key]
			return created, ok
		}, max(now-max(ageMs, 0)/1000, b.start))
	})
}

func (s *Store) drain(scope model.Scope, m *Meter, deleted map[string]uint64) {
	m.drain(func(u *hoistv1.ApplicationUsage) { s.addWith(scope, u, 0, deleted) })
}

func (s *Store) drainAll() {
	s.mu.Lock()
	meters := maps.Clone(s.meters)
	s.mu.Unlock()
	for scope, m := range meters {
		s.drain(scope, m, nil)
	}
}

// Run drains the meters, saves the counts and deletes obsolete data until ctx ends.
func (s *Store) Run(ctx context.Context) {
	// One ticker drives both tasks. In synctest, tickers that fire together can crash the race detector (go.dev/issue/78156).
	tick := time.NewTicker(drainInterval)
	defer tick.Stop()
	var compacted time.Time
	for elapsed := drainInterval; ; elapsed += drainInterval {
		select {
		case <-tick.C:
			if s.drainAll(); elapsed%saveInterval != 0 {
				continue
			}
			failed, err := s.save(true)
			// Compaction also runs after a failure, because it frees disk space.
			if time.Since(compacted) >= compactInterval {
				compacted, err = time.Now(), errors.Join(err, s.compact(ctx, failed))
			}
			s.logSave(err)
		case <-ctx.Done():
			return
		}
	}
}

// Close saves the counts. Run must have returned, and evaluations must have ended.
func (s *Store) Close() {
	s.accepting.Lock()
	again := s.closed
	s.closed = true
	s.accepting.Unlock()
	if !again {
		_, err := s.save(false)
		s.failing = false // this failure loses counts, so it is always logged
		s.logSave(err)
	}
}

func (s *Store) logSave(err error) {
	if err != nil && !s.failing {
		s.cfg.Logger.Warn("cannot write usage counts; check the free space and the permissions", "dir", s.cfg.Dir, "error", err)
	}
	s.failing = err != nil
}

// save writes the counts and then the status. It returns the directories that could not be written.
func (s *Store) save(running bool) (failed map[string]bool, err error) {
	now := time.Now().Unix()
	s.drainAll()
	s.mu.Lock()
	histories := maps.Clone(s.histories)
	s.mu.Unlock()
	failed = map[string]bool{}
	var lost []span
	for dir, h := range histories {
		discarded, failure := h.save(now)
		if lost = append(lost, discarded...); failure != nil {
			failed[dir], err = true, failure // the same cause usually affects every environment
		}
	}
	s.mu.Lock()
	s.status.addLosses(now, lost...)
	if err == nil {
		s.status.Saved = now
	}
	s.mu.Unlock()
	return failed, errors.Join(err, s.saveStatus(running || err != nil))
}

// compact deletes expired counts and those of deleted environments and flags. A state that has not reached an object's creation revision
// is no proof of a deletion: the server may be replaying its log.
func (s *Store) compact(ctx context.Context, unsaved map[string]bool) error {
	dirs, err := s.files.list("")
	state := s.cfg.State()
	if err != nil || state.Epoch() == "" {
		return err
	}
	live := map[string]*fsm.Environment{}
	for _, tenant := range state.Tenants() {
		for _, env := range state.Environments(tenant) {
			live[directoryOf(env)] = env
		}
	}
	isDeleted := func(dir string) bool {
		created, ok := creationOf(dir)
		return ok && live[dir] == nil && created <= state.Index()
	}
	s.mu.Lock()
	maps.DeleteFunc(s.histories, func(dir string, _ *history) bool { return isDeleted(dir) })
	s.mu.Unlock()
	for _, dir := range dirs {
		switch _, isEnvironment := creationOf(dir); {
		case ctx.Err() != nil:
			return err
		case isDeleted(dir) || strings.HasPrefix(dir, statusFile+"."): // or a temporary file that a crash left
			delete(s.purged, dir)
			err = errors.Join(err, s.files.remove(dir))
		case isEnvironment:
			err = errors.Join(err, s.history(dir).compact(time.Now().Unix(), !unsaved[dir]), s.purge(state, live[dir]))
		}
	}
	return err
}

// purge removes the counts of an environment's deleted flags. It reads every file, so it runs only after a deletion or a restart.
func (s *Store) purge(state *fsm.State, env *fsm.Environment) error {
	if env == nil {
		return nil
	}
	dir := directoryOf(env)
	last, known := s.purged[dir]
	remaining := 0
	for _, r := range env.Flags() {
		if r.Created <= last.revision {
			remaining++
		}
	}
	h := s.history(dir)
	// A flag that was created and deleted since the last census is missing from both. Its counts are in the hours since then.
	since := time.Now().Add(-2 * compactInterval).Unix()
	if !known || remaining != last.flags {
		since = 0
	} else if env.Revision() <= last.revision {
		return nil
	}
	err := h.purge(since, func(key recordKey) bool {
		if key.kind != kindFlag || key.created > state.Index() {
			return false
		}
		r, ok := env.Flag(key.name)
		return !ok || r.Created != key.created
	})
	if err == nil {
		s.purged[dir] = flagCensus{state.Index(), len(env.Flags())}
	}
	return err
}
