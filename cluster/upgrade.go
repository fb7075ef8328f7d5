package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
)

// Upgrade describes the progress of a rolling upgrade. A release cannot start if it does not support the active state version, so servers
// can be downgraded only until the next version is activated.
type Upgrade struct {
	Version int       // the active state version
	Next    int       // the newest version that all servers support; equals Version if there is none newer
	At      time.Time // when Next is activated automatically; zero if none is pending or the leader has not reported it
	Lacking []string  // names of the servers that do not support the newest version of any server, or have not responded yet

	newest int // the newest version that any server supports
}

// Description returns a description of the upgrade status for an operator.
func (u Upgrade) Description() string {
	switch {
	case u.Version < fsm.OldestLiveVersion && len(u.Lacking) > 0:
		return fmt.Sprintf("cluster version %d is too old for a rolling upgrade: stop all servers, upgrade %s, and start them",
			u.Version, strings.Join(u.Lacking, ", "))
	case u.Next > u.Version && u.At.IsZero():
		return fmt.Sprintf("all servers support cluster version %d; the leader will activate it", u.Next)
	case u.Next > u.Version:
		return fmt.Sprintf(
			"you can downgrade to a release of cluster version %d until %s, when version %d is activated; to activate it now: hoist cluster finalize",
			u.Version,
			u.At.UTC().Format("2006-01-02 15:04 UTC"),
			u.Next,
		)
	case len(u.Lacking) > 0:
		return fmt.Sprintf("you can downgrade to a release of cluster version %d; a newer version waits for %s",
			u.Version, strings.Join(u.Lacking, ", "))
	}
	return fmt.Sprintf("%s servers need a release that supports cluster version %d", phrase.UpgradeComplete, u.Version)
}

// upgradeStatus compares the state versions that the servers support. It does not set At.
func (m *peerMonitor) upgradeStatus() Upgrade {
	names, supported := m.supportedVersions()
	return compareReleases(m.node.cfg.Store.State().ClusterVersion(), names, supported)
}

// supportedVersions returns the name of each server and the state versions that it supports. The range is zero if it has not responded yet.
func (m *peerMonitor) supportedVersions() (names []string, supported []versionRange) {
	names = []string{cmp.Or(m.node.cfg.NodeName, m.node.id())}
	supported = []versionRange{{fsm.OldestStateVersion, fsm.StateVersion}}
	for _, s := range m.node.servers() {
		if id := string(s.ID); id != m.node.id() {
			state := m.reports.get(id).state
			names = append(names, cmp.Or(m.node.membership.nameOf(id), id))
			supported = append(supported, versionRange{state.OldestVersion, state.NewestVersion})
		}
	}
	return names, supported
}

// compareReleases implements upgradeStatus for the results of supportedVersions.
func compareReleases(active int, names []string, supported []versionRange) Upgrade {
	u := Upgrade{Version: active, Next: active}
	for _, r := range supported {
		u.newest = max(u.newest, r.high)
	}
	for i, r := range supported {
		if active < u.newest && r.high < u.newest {
			u.Lacking = append(u.Lacking, names[i])
		}
	}
	if version, newer := commonVersion(active, supported); newer && !slices.Contains(supported, versionRange{}) {
		u.Next = version
	}
	return u
}

// downgradeTimeLeft returns the time until the leader activates the next version, which it does once the last server has run its new
// release for Config.DowngradeWindow. There is no wait in a new cluster, or in one that already used that version and then restored an
// older backup.
func (t *termRunner) downgradeTimeLeft(l *leadership, next int) time.Duration {
	if l.firstTerm || t.node.identity.Load().StateVersion >= next {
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

// activationTime returns when the leader will activate the next state version, or zero if the leader has not reported it.
func (t *termRunner) activationTime(leader string, next int) time.Time {
	if l := t.node.leadership.Load(); l != nil {
		return time.Now().Add(t.downgradeTimeLeft(l, next))
	}
	r := t.node.peers.reports.get(leader)
	if r.state.RaisesIn == 0 {
		return time.Time{}
	}
	return r.at.Add(time.Duration(r.state.RaisesIn) * time.Millisecond)
}

// activateLiveVersion raises older data to [fsm.OldestLiveVersion], without a downgrade window. It does not wait for a silent server,
// because one dead server would then block all writes. If that server returns with an old release, it exits.
func (t *termRunner) activateLiveVersion(ctx context.Context, l *leadership) error {
	if t.node.cfg.Store.State().ClusterVersion() >= fsm.OldestLiveVersion {
		return nil
	}
	t.node.PollServers() // the election can finish before the first poll of the peers' supported versions
	names, supported := t.node.peers.supportedVersions()
	if outdated := outdatedServers(names, supported); len(outdated) > 0 {
		return fmt.Errorf("the release on %s is too old for a rolling upgrade: stop all servers, upgrade them and start them",
			strings.Join(outdated, ", "))
	}
	return t.node.proposeSystem(ctx, fsm.RaiseVersion{Version: fsm.OldestLiveVersion}, l.clock.now())
}

// outdatedServers returns the servers that have responded and do not support [fsm.OldestLiveVersion].
func outdatedServers(names []string, supported []versionRange) (outdated []string) {
	for i, r := range supported {
		if r.high > 0 && r.high < fsm.OldestLiveVersion {
			outdated = append(outdated, names[i])
		}
	}
	return outdated
}

// raiseVersion activates the newest state version that every server supports, once the downgrade window has ended.
func (t *termRunner) raiseVersion(ctx context.Context, l *leadership) error {
	u := t.node.peers.upgradeStatus()
	if u.Next == u.Version {
		return nil
	}
	if left := t.downgradeTimeLeft(l, u.Next); left > 0 {
		if l.announced != u.Next {
			l.announced = u.Next
			u.At = time.Now().Add(left)
			t.node.log.Info("every server runs the new release: " + u.Description())
		}
		return nil
	}
	return t.node.proposeSystem(ctx, fsm.RaiseVersion{Version: u.Next}, l.clock.now())
}

// Finalize completes an upgrade by immediately activating the newest state version that all servers support. Afterwards no server can be
// downgraded to a release without that version. It fails while a server still runs such a release.
func (n *Node) Finalize(ctx context.Context) error {
	return n.membership.sendToLeader(ctx, adminRequest{Verb: verbFinalize})
}

// finalize implements Finalize on the leader.
func (t *termRunner) finalize(ctx context.Context, l *leadership) error {
	u := t.node.peers.upgradeStatus()
	switch {
	case u.Next > u.Version:
		t.node.log.Info("the upgrade is completed on request", "cluster_version", u.Next)
		return t.node.proposeSystem(ctx, fsm.RaiseVersion{Version: u.Next}, l.clock.now())
	case len(u.Lacking) > 0:
		return &model.Error{Kind: model.KindIllegal, Op: verbFinalize, Detail: fmt.Sprintf(
			"the release on %s does not support cluster version %d: upgrade every server first, or remove those that never return",
			strings.Join(u.Lacking, ", "), u.newest)}
	}
	return nil
}

// upgradeTime is when a server first ran with its build's newest state version.
type upgradeTime struct {
	at    int64     // Unix milliseconds, as in storage.Progress
	since time.Time // the same time on the monotonic clock, unaffected by wall clock changes
}

// recordRelease persists when the data directory was first opened with this build's newest state version.
func (pr *progressTracker) recordRelease(p storage.Progress) error {
	pr.startedAt = time.Now()
	now := pr.node.cfg.Hooks.Wall().UnixMilli()
	if p.StateVersion == fsm.StateVersion {
		if p.Upgraded > 0 {
			at := min(p.Upgraded, now) // the clock may have been set back since
			pr.upgraded.Store(&upgradeTime{at, pr.startedAt.Add(-time.Duration(now-at) * time.Millisecond)})
		}
		return nil
	}
	if pr.node.cfg.Store.State().Epoch() == "" {
		return nil // a new server; the file is written with its first entries
	}
	p.Upgraded = 0
	if p.StateVersion < fsm.StateVersion {
		p.Upgraded = now
		pr.upgraded.Store(&upgradeTime{now, pr.startedAt})
	}
	p.StateVersion = fsm.StateVersion
	return p.Save(pr.node.stores.Files)
}

// recordOlderCluster returns the upgrade time in Unix milliseconds, or 0. A server that started with an empty disk has none, but it may
// have joined a cluster on an older state version, in which case the current time is recorded. A cluster that is being bootstrapped is on
// an older version only briefly, and is ignored for bootstrapGrace.
func (pr *progressTracker) recordOlderCluster() int64 {
	if u := pr.upgraded.Load(); u != nil {
		return u.at
	}
	state := pr.node.cfg.Store.State()
	if state.Epoch() == "" || state.ClusterVersion() >= fsm.StateVersion || time.Since(pr.startedAt) < bootstrapGrace {
		return 0
	}
	u := &upgradeTime{pr.node.cfg.Hooks.Wall().UnixMilli(), time.Now()}
	pr.upgraded.Store(u)
	pr.saved = 0 // force the next save
	return u.at
}

const bootstrapGrace = 5 * time.Second

// sinceUpgrade returns the time since this server was upgraded, or 0 if it never was.
func (pr *progressTracker) sinceUpgrade() time.Duration {
	u := pr.upgraded.Load()
	if u == nil {
		return 0
	}
	return max(time.Since(u.since), time.Millisecond)
}
