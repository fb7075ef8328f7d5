package server

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math"
	"os"
	"slices"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/atomicfile"
	"github.com/hoistflags/hoist/transport/signon"
	"github.com/hoistflags/hoist/transport/source"
)

const (
	workloadsInterval = 500 * time.Millisecond // between checks for a reload, and between retries
	workloadsTimeout  = 10 * time.Second       // of one attempt to publish

	lastLoadFile  = "workloads-loaded" // in the data directory
	bindingsTopic = "workload-bindings"
)

// publisherNode is the part of cluster.Node that a bindingsPublisher uses.
type publisherNode interface {
	source.Node
	HandleQuery(topic string, h func(ctx context.Context, request []byte) ([]byte, error))
	QueryServers(ctx context.Context, topic string, request []byte) (responses map[string][]byte, missing map[string]string)
}

// bindingsPublisher makes the bindings of this server's workloads_file the cluster's. A file may be outdated, so it is published only if
// there is evidence that an operator wants it:
//
//   - its bindings have changed since this server last loaded it, unless a start would restore access that the cluster has ended; or
//   - all servers have the same bindings, and the file has changed, or this server was reloaded or is new. A new server adds no binding
//     that was removed.
type bindingsPublisher struct {
	node    publisherNode
	store   *fsm.Store
	current func() *signon.Workloads // returns a new pointer after every reload, and nil without a file
	path    string                   // of the stored lastLoad; empty without a data directory
	logger  *slog.Logger

	last     lastLoad
	reloaded bool // the last load was caused by SIGHUP
}

// lastLoad is what a server remembers of its workloads_file across restarts.
type lastLoad struct {
	Digest    string `json:"digest"`              // of the bindings; empty if the server is new
	ChangedAt int64  `json:"changedAt,omitempty"` // local time in unix ms at which a change was loaded; 0 once it is published or dropped
	Unchecked bool   `json:"unchecked,omitempty"` // the bindings have yet to be compared with those of the other servers
}

// digestBindings returns a digest that depends neither on the order of the bindings nor on the rest of the file.
func digestBindings(w *signon.Workloads) string {
	bindings := w.Command().Bindings
	slices.SortFunc(bindings, func(a, b fsm.WorkloadBinding) int { return cmp.Compare(a.ID, b.ID) })
	hash := sha256.New()
	for _, b := range bindings { // the digest is stored, so its derivation must not change
		fmt.Fprintf(hash, "%q %q %q %q\n", b.ID, b.Role, b.Environments, []string(b.Scope))
		if b.Reviewed || b.AllowsUnknownUsers {
			fmt.Fprintln(hash, b.Reviewed, b.AllowsUnknownUsers)
		}
	}
	if logins := w.Command().Logins; len(logins) > 0 {
		fmt.Fprintf(hash, "%q\n", logins) // in the order of the keys
	}
	return fmt.Sprintf("%x", hash.Sum(nil))
}

// run publishes each load of the file at most once, until ctx ends.
func (p *bindingsPublisher) run(ctx context.Context) {
	p.node.HandleQuery(bindingsTopic, func(context.Context, []byte) ([]byte, error) { return []byte(digestBindings(p.current())), nil })
	p.readLastLoad()
	ticker := time.NewTicker(workloadsInterval)
	defer ticker.Stop()
	file := p.current()
	p.recordLoad(file)
	settled, warned := time.Now(), false
	for {
		changed := p.store.Changed()
		if next := p.current(); next != file {
			file, p.reloaded = next, true
			p.recordLoad(file)
		}
		switch err := p.publishPending(ctx, file); {
		case err == nil:
			settled, warned, changed = time.Now(), false, nil
		case time.Since(settled) > workloadsTimeout: // until then, each change of the state is a reason to retry: the cluster may be forming
			if changed = nil; !warned && ctx.Err() == nil {
				warned = true
				p.logger.Warn("the bindings of workloads_file are not in effect yet; retrying", "error", err)
			}
		}
		select {
		case <-changed:
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// recordLoad notes what a load of the file leaves to do.
func (p *bindingsPublisher) recordLoad(file *signon.Workloads) {
	next, digest := p.last, digestBindings(file)
	switch {
	case file == nil: // the digest of an earlier file is kept, so that restoring the file is not a change
		next = lastLoad{Digest: cmp.Or(next.Digest, digest)}
	case next.Digest == "":
		next = lastLoad{Digest: digest, Unchecked: true}
	case next.Digest != digest:
		next = lastLoad{Digest: digest, ChangedAt: time.Now().UnixMilli()}
	case p.reloaded:
		next.Unchecked = true
	}
	p.saveLastLoad(next)
}

// publishPending publishes the last load if that is still to do and allowed. After an error, it must be called again.
func (p *bindingsPublisher) publishPending(ctx context.Context, file *signon.Workloads) error {
	if p.last.ChangedAt == 0 && !p.last.Unchecked {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, workloadsTimeout)
	defer cancel()
	if _, err := p.node.ReadIndex(ctx); err != nil {
		return err
	}
	state := p.store.State()
	if difference := describeBindingsDifference(file, state); difference != "" {
		objection, err := p.findObjection(ctx, file.Command(), state)
		if err != nil {
			return err
		}
		if objection != "" {
			p.logger.Warn("the cluster keeps its bindings, which differ from this server's workloads_file",
				"reason", objection, "difference", difference, "fix", command.DifferingWorkloadsHint)
		} else if err := p.propose(ctx, file.Command()); err != nil {
			return err
		}
	}
	p.saveLastLoad(lastLoad{Digest: p.last.Digest})
	return nil
}

// findObjection returns why the bindings must not replace those of the state, or "" if they may. An error means that it is not known yet.
func (p *bindingsPublisher) findObjection(ctx context.Context, c fsm.SetWorkloads, state *fsm.State) (string, error) {
	restored := restoredAccess(c, state)
	if p.last.ChangedAt != 0 {
		// Events have the leader's time, so a change that was just loaded is not compared with them.
		delayed := time.Since(time.UnixMilli(p.last.ChangedAt)) > workloadsInterval
		newer := func(event model.Audit) bool { return event.Verb == c.Verb() && event.At > p.last.ChangedAt }
		switch isOvertaken := delayed && slices.ContainsFunc(state.Audit(0, math.MaxInt), newer); {
		case isOvertaken && !p.last.Unchecked:
			return "another server has published its bindings since this server loaded the file", nil
		case !isOvertaken && (p.reloaded || restored == nil):
			return "", nil
		}
	} else if restored != nil && restored.Expires != 0 && !p.reloaded {
		return "binding " + restored.Name + " was removed", nil
	}
	digests, missing := p.node.QueryServers(ctx, bindingsTopic, nil)
	for _, name := range slices.Sorted(maps.Keys(digests)) {
		if string(digests[name]) != p.last.Digest {
			return "server " + name + " has other bindings, and this server's file may be outdated", nil
		}
	}
	if len(missing) > 0 {
		name := slices.Min(slices.Collect(maps.Keys(missing)))
		return "", fmt.Errorf("cannot compare the bindings with those of server %s: %s", name, missing[name])
	}
	return "", nil
}

// restoredAccess returns the token of a binding that the command would revive, or else of one whose permissions it may widen, or nil.
func restoredAccess(c fsm.SetWorkloads, state *fsm.State) (widened *fsm.Token) {
	for _, b := range c.Bindings {
		switch t, ok := state.Token(b.ID); {
		case !ok:
		case t.Expires != 0:
			return t
		case !t.Role.Includes(b.Role) || !slices.Equal(t.Environments, b.Environments) || !slices.Equal(t.Scope, b.Scope):
			widened = t
		case b.Reviewed && !t.Reviewed, b.AllowsUnknownUsers && !t.AllowsUnknownUsers:
			widened = t
		case b.NeedsLogins() && !maps.Equal(c.Logins[b.Issuer], t.Logins): // a login decides whose approval suffices
			widened = t
		}
	}
	return widened
}

func (p *bindingsPublisher) propose(ctx context.Context, c fsm.SetWorkloads) (err error) {
	proposal := &fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem, ID: "workloads_file"}}
	proposal.Command, err = fsm.EncodeCommand(c)
	if err != nil {
		return err
	}
	if _, err := p.node.Propose(ctx, proposal); err != nil {
		return err
	}
	p.logger.Info("replaced the cluster's workload bindings with those of this server", "bindings", len(c.Bindings))
	return nil
}

// readLastLoad reads the stored lastLoad. If it is unreadable, the server counts as new.
func (p *bindingsPublisher) readLastLoad() {
	data, err := os.ReadFile(p.path)
	if err == nil {
		err = json.Unmarshal(data, &p.last)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		p.last = lastLoad{}
		p.logger.Warn("cannot tell whether workloads_file has changed, so it is published only if all servers have it", "error", err)
	}
}

// saveLastLoad replaces the lastLoad. A failure is only logged, because a full disk must not prevent the removal of a binding.
func (p *bindingsPublisher) saveLastLoad(next lastLoad) {
	if next == p.last {
		return
	}
	p.last = next
	if p.path == "" {
		return
	}
	data, err := json.Marshal(next)
	if err == nil {
		err = atomicfile.Write(p.path, data, atomicfile.Options{})
	}
	if err != nil {
		// An outdated record would make the next start take the file for a changed one.
		if removal := os.Remove(p.path); !errors.Is(removal, fs.ErrNotExist) {
			err = errors.Join(err, removal)
		}
		p.logger.Warn("cannot record the load of workloads_file; check the free space and the permissions", "error", err)
	}
}
