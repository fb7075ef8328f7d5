package usage

import (
	"encoding/json"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
)

const statusFile = "status"

// maxLosses is the number of periods of lost counts that are kept apart. Beyond it the oldest are joined.
const maxLosses = 20

// status records which periods a server's counts cover. It is stored as JSON.
type status struct {
	StartedMs int64 // when this server began counting, in unix milliseconds
	// Preexisting is the highest creation revision of a flag that was last changed before StartedMs. Flags up to that revision may have
	// been evaluated before, on an earlier release or on a server that this one replaced.
	Preexisting uint64
	Saved       int64  // all counts up to this time are in the files; unix seconds
	Running     bool   // the files may be incomplete, because the server has not stopped cleanly
	Losses      []span // oldest first
	Sessions    []byte // set only in the file
}

func (s *status) hasValidTimes() bool {
	return span{s.StartedMs / 1000, s.Saved}.isValid() &&
		!slices.ContainsFunc(s.Losses, func(period span) bool { return !period.isValid() })
}

func (s *status) addLosses(now int64, periods ...span) {
	s.Losses = slices.DeleteFunc(slices.Compact(append(s.Losses, periods...)), func(period span) bool {
		return period.To < now-retention-day
	})
	for len(s.Losses) > maxLosses {
		s.Losses[1] = span{min(s.Losses[0].From, s.Losses[1].From), max(s.Losses[0].To, s.Losses[1].To)}
		s.Losses = s.Losses[1:]
	}
}

// loadStatus reads the status and the sessions. Without them nothing is known about the past, so the counts are taken to start now.
func (s *Store) loadStatus() {
	now := time.Now()
	data, err := s.files.read(statusFile)
	if err == nil {
		err = json.Unmarshal(data, &s.status)
	}
	if err == nil && !s.status.hasValidTimes() {
		err = errEncoding
	}
	if err == nil {
		err = s.sessions.decode(s.status.Sessions)
	}
	switch {
	case err != nil:
		if !errors.Is(err, fs.ErrNotExist) {
			s.cfg.Logger.Warn("cannot read the usage status; earlier counts are reported as partial", "dir", s.cfg.Dir, "error", err)
		}
		s.status = status{StartedMs: now.UnixMilli()}
	case s.status.Running:
		s.status.addLosses(now.Unix(), span{s.status.Saved, now.Unix()})
	}
	s.status.Saved, s.status.Sessions = now.Unix(), nil
}

func (s *Store) saveStatus(running bool) error {
	state := s.cfg.State()
	for _, tenant := range state.Tenants() {
		for _, env := range state.Environments(tenant) {
			s.notePreexisting(env)
		}
	}
	s.mu.Lock()
	stored := s.status
	stored.Running, stored.Losses, stored.Sessions = running, slices.Clone(stored.Losses), s.sessions.encode()
	s.mu.Unlock()
	data, err := json.Marshal(stored)
	if err != nil {
		return err
	}
	return s.files.write(statusFile, data)
}

// notePreexisting updates status.Preexisting. It runs repeatedly, because older flags also arrive when a server catches up or a backup is
// restored.
func (s *Store) notePreexisting(env *fsm.Environment) {
	started := s.status.StartedMs // constant after Open
	if time.Now().Unix() > started/1000+retention+day {
		return
	}
	var highest uint64
	env.EachFlag(func(r *fsm.FlagRecord) {
		if r.UpdatedAt < started {
			highest = max(highest, r.Created)
		}
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Preexisting = max(s.status.Preexisting, highest)
}
