package ofrep

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/source"
)

// contentVersion identifies what callers with one view can observe of an environment. The revision alone does not, because a cluster
// whose disks were rolled back uses revisions again. All servers and edges compute the same id.
type contentVersion struct {
	epoch    string
	branch   uint64
	revision uint64 // the scope revision
	lastStop uint64 // the latest revision of a killed or disabled flag that is visible, or that a visible flag refers to
	id       string // "<epoch>.<revision>-<digest>": the event id, and part of the ETag
}

// versionKey is the key of a versionCache in source.ServedEnvironment.Cache.
type versionKey struct{ client bool }

// versionCache computes the digest once per scope revision.
type versionCache struct {
	newest atomic.Pointer[contentVersion]

	mu       sync.Mutex // held while a digest is computed; guards segments
	segments map[*evaluator.CompiledSegment][sha256.Size]byte
}

func (v *contentVersion) describes(s *evaluator.Snapshot, client bool) bool {
	return v != nil && v.revision == s.ScopeRevision(client) && v.branch == s.Branch() && v.epoch == s.Epoch()
}

// versionOf returns the version of a snapshot of p, for client tokens or for all others.
func versionOf(p *source.ServedEnvironment, s *evaluator.Snapshot, client bool) *contentVersion {
	found, ok := p.Cache.Load(versionKey{client})
	if !ok {
		found, _ = p.Cache.LoadOrStore(versionKey{client}, &versionCache{})
	}
	cache := found.(*versionCache)
	if v := cache.newest.Load(); v.describes(s, client) {
		return v
	}
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if v := cache.newest.Load(); v.describes(s, client) {
		return v
	}
	v := &contentVersion{epoch: s.Epoch(), branch: s.Branch(), revision: s.ScopeRevision(client)}
	digest, newest, lastStop := cache.digest(s, source.View{Client: client})
	v.lastStop = lastStop
	if !p.Filtered() { // the scope revision of a filtered snapshot depends on when this server read it
		newest = v.revision
	}
	v.id = v.epoch + "." + strconv.FormatUint(newest, 10) + "-" + digest
	cache.newest.Store(v)
	return v
}

// position returns "<epoch>.<revision>".
func (v *contentVersion) position() string { return v.epoch + "." + strconv.FormatUint(v.revision, 10) }

// epochOf returns the epoch of a version's id or position.
func epochOf(id string) string { return id[:max(strings.LastIndexByte(id, '.'), 0)] }

// stopsFlagSince reports whether a flag may have been killed or disabled after the version with this id or position.
func (v *contentVersion) stopsFlagSince(id string) bool {
	digits, _, _ := strings.Cut(strings.TrimPrefix(id, v.epoch+"."), "-")
	revision, err := strconv.ParseUint(digits, 10, 64)
	if err != nil || epochOf(id) != v.epoch {
		revision = 0
	}
	return v.lastStop > revision
}

// isStopped reports whether a flag is killed or disabled.
func isStopped(flag *evaluator.Compiled) bool {
	result := flag.Constant()
	return result != nil && (result.Reason == evaluator.ReasonDisabled || result.Label == evaluator.LabelKill)
}

// digest hashes the visible flags and everything that they refer to. None of that changes without the scope revision. Segments can
// be large, so their hashes are kept for the next call. newest is the latest revision of a visible flag.
func (c *versionCache) digest(s *evaluator.Snapshot, view source.View) (digest string, newest, lastStop uint64) {
	h := sha256.New()
	segments := map[*evaluator.CompiledSegment][sha256.Size]byte{}
	referred := map[*evaluator.Compiled]bool{}
	var follow func(evaluator.References)
	addFlag := func(flag *evaluator.Compiled, revision uint64) {
		if isStopped(flag) {
			lastStop = max(lastStop, revision)
		}
		h.Write(flag.Record())
		follow(flag.References())
	}
	follow = func(refs evaluator.References) {
		for _, r := range refs.Flags {
			if flag, revision, ok := s.Flag(r.Flag); ok && !flag.Archived() && !view.Sees(flag) && !referred[flag] {
				referred[flag] = true
				addFlag(flag, revision)
			}
		}
		for _, r := range refs.Segments {
			segment, _, ok := s.Segment(r.Segment)
			if _, done := segments[segment]; !ok || done {
				continue
			}
			sum, cached := c.segments[segment]
			if !cached {
				sum = sha256.Sum256(segment.Record())
			}
			segments[segment] = sum
			h.Write(sum[:])
			follow(segment.References())
		}
	}
	for _, flag := range s.Flags() {
		if view.Sees(flag) {
			_, revision, _ := s.Flag(flag.Key())
			newest = max(newest, revision)
			addFlag(flag, revision)
		}
	}
	c.segments = segments
	return hex.EncodeToString(h.Sum(nil)[:8]), newest, lastStop
}
