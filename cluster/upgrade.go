package cluster

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
)

// Upgrade says how far the servers are between two releases. A release that does not know the state version in force cannot start, so
// until a newer one is in force every server can go back.
type Upgrade struct {
	Version int       // the state version in force
	Next    int       // the newest that all servers know; Version: there is none newer
	At      time.Time // when Next comes into force by itself; zero: there is none, or no leader told
	Lacking []string  // names of the servers that do not know the newest version of this one, or have not told yet
}

// Words say what the numbers mean for an operator.
func (u Upgrade) Words() string {
	switch {
	case u.Next > u.Version && u.At.IsZero():
		return fmt.Sprintf("all servers know cluster version %d; a leader puts it into force", u.Next)
	case u.Next > u.Version:
		return fmt.Sprintf("you can go back to a release of cluster version %d until %s, when version %d comes into force; to end this now: hoist cluster finalize",
			u.Version, u.At.UTC().Format("2006-01-02 15:04 UTC"), u.Next)
	case len(u.Lacking) > 0:
		return fmt.Sprintf("you can go back to a release of cluster version %d; a newer version waits for %s", u.Version, strings.Join(u.Lacking, ", "))
	}
	return fmt.Sprintf("complete: servers need a release that knows cluster version %d", u.Version)
}

// upgrade compares what the servers know. At is left out.
func (ps *peers) upgrade() Upgrade {
	u := Upgrade{Version: ps.node.cfg.Store.State().ClusterVersion()}
	u.Next = u.Version
	known, silent := []versions{{fsm.OldestStateVersion, fsm.StateVersion}}, false
	for _, s := range ps.node.servers() {
		id := string(s.ID)
		if id == ps.node.id() {
			continue
		}
		r := ps.reports.get(id)
		if r.state.LawHigh < fsm.StateVersion { // 0 while it has not answered
			u.Lacking = append(u.Lacking, cmp.Or(ps.node.membership.nameOf(id), id))
		}
		silent = silent || r.at.IsZero()
		known = append(known, versions{r.state.LawLow, r.state.LawHigh})
	}
	if version, newer := raise(u.Version, known); newer && !silent {
		u.Next = version
	}
	return u
}

// downgradeEnds is in how long the leader puts the next version into force: when the last server has run its new release for
// Config.DowngradeWindow. A cluster that is being created has nothing to go back to, nor has one that was under that version before and
// took an older backup.
func (t *terms) downgradeEnds(l *leadership, next int) time.Duration {
	if l.founding || t.node.identity.Load().StateVersion >= next {
		return 0
	}
	latest := t.node.progress.sinceUpgrade()
	for _, s := range t.node.servers() {
		r := t.node.peers.reports.get(string(s.ID))
		if since := time.Duration(r.state.Upgraded) * time.Millisecond; since > 0 {
			since += time.Since(r.at)
			if latest == 0 || since < latest {
				latest = since
			}
		}
	}
	if latest == 0 {
		return 0
	}
	return max(t.node.cfg.DowngradeWindow-latest, 0)
}

// raisesAt is when the next state version comes into force, as the leader says; zero: it has not said so.
func (t *terms) raisesAt(leader string, next int) time.Time {
	if l := t.node.lead.Load(); l != nil {
		return time.Now().Add(t.downgradeEnds(l, next))
	}
	r := t.node.peers.reports.get(leader)
	if r.state.RaisesIn == 0 {
		return time.Time{}
	}
	return r.at.Add(time.Duration(r.state.RaisesIn) * time.Millisecond)
}

// raiseVersion puts the newest state version in force that every server supports, once nobody may go back any more.
func (t *terms) raiseVersion(ctx context.Context, l *leadership) error {
	u := t.node.peers.upgrade()
	if u.Next == u.Version {
		return nil
	}
	if left := t.downgradeEnds(l, u.Next); left > 0 {
		if l.announced != u.Next {
			l.announced = u.Next
			u.At = time.Now().Add(left)
			t.node.log.Info("every server runs the new release: " + u.Words())
		}
		return nil
	}
	return t.node.proposeOwn(ctx, fsm.RaiseVersion{Version: u.Next}, l.clock.now())
}

// Finalize ends an upgrade: the newest state version that all servers know comes into force now, and no server can go back to a release
// that does not know it. It is refused while a server still runs such a release.
func (n *Node) Finalize(ctx context.Context) error {
	return n.membership.toLeader(ctx, order{Verb: verbFinalize})
}

// finalize is Finalize on the leader.
func (t *terms) finalize(ctx context.Context, l *leadership) error {
	u := t.node.peers.upgrade()
	switch {
	case u.Next > u.Version:
		t.node.log.Info("the upgrade is completed on request", "cluster_version", u.Next)
		return t.node.proposeOwn(ctx, fsm.RaiseVersion{Version: u.Next}, l.clock.now())
	case len(u.Lacking) > 0:
		return &fsm.Error{Kind: fsm.KindIllegal, Op: verbFinalize, Detail: fmt.Sprintf(
			"%s does not run a release that knows cluster version %d: upgrade it first, or remove it if it never returns", strings.Join(u.Lacking, ", "), fsm.StateVersion)}
	}
	return nil
}

// upgraded is when a server met the newest state version of its build.
type upgraded struct {
	at    int64     // as storage.Progress has it
	since time.Time // the same for this process, whatever becomes of the clock
}

// noteRelease notes in the data directory when it met the newest state version of this build.
func (pr *progress) noteRelease(p storage.Progress) error {
	pr.began = time.Now()
	now := pr.node.cfg.Hooks.Wall().UnixMilli()
	if p.StateVersion == fsm.StateVersion {
		if p.Upgraded > 0 {
			at := min(p.Upgraded, now) // the clock may have been set back since
			pr.upgraded.Store(&upgraded{at, pr.began.Add(-time.Duration(now-at) * time.Millisecond)})
		}
		return nil
	}
	if pr.node.cfg.Store.State().Epoch() == "" {
		return nil // a new server; the file is written with its first entries
	}
	p.Upgraded = 0
	if p.StateVersion < fsm.StateVersion {
		p.Upgraded = now
		pr.upgraded.Store(&upgraded{now, pr.began})
	}
	p.StateVersion = fsm.StateVersion
	return p.Save(pr.node.stores.Files)
}

// noteOlderCluster returns what noteRelease noted. A server that began with an empty disk has noted nothing, but the cluster that it
// joined may be of an older release. One that is being created is so for a moment only.
func (pr *progress) noteOlderCluster() int64 {
	if u := pr.upgraded.Load(); u != nil {
		return u.at
	}
	state := pr.node.cfg.Store.State()
	if state.Epoch() == "" || state.ClusterVersion() >= fsm.StateVersion || time.Since(pr.began) < createdWithin {
		return 0
	}
	u := &upgraded{pr.node.cfg.Hooks.Wall().UnixMilli(), time.Now()}
	pr.upgraded.Store(u)
	pr.saved = 0 // so that it is written
	return u.at
}

const createdWithin = 5 * time.Second

// sinceUpgrade is how long ago this server was upgraded; 0: never.
func (pr *progress) sinceUpgrade() time.Duration {
	u := pr.upgraded.Load()
	if u == nil {
		return 0
	}
	return max(time.Since(u.since), time.Millisecond)
}
