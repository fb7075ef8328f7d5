package server

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// The leader is killed at every log entry of a promotion, at each of three points: before the entry is on its disk, before it is
// replicated, and after it is applied but before the response. The caller retries with the same request ID. Afterwards every node has all
// of the promotion or none of it, a watcher sees one atomic change, and the audit log equals that of a run without failures.

// leaderKillPlan kills the leader at one point of the nth entry after arm.
type leaderKillPlan struct {
	entryNumber int // 0 disables the kill
	point       clustertest.Point

	mu      sync.Mutex
	cluster *clustertest.Cluster
	armed   bool
	seen    []uint64 // indexes of the entries so far
	leader  *clustertest.Member
	victim  *clustertest.Member
}

func (k *leaderKillPlan) arm() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.armed = true
}

// disarm returns the number of entries and the killed member.
func (k *leaderKillPlan) disarm() (int, *clustertest.Member) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.armed = false
	return len(k.seen), k.victim
}

// onLogEntry is called by each member for each entry, first by the leader.
func (k *leaderKillPlan) onLogEntry(m *clustertest.Member, p clustertest.Point, l *raft.Log) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.armed || l.Type != raft.LogCommand {
		return
	}
	if p == clustertest.Appending && !slices.Contains(k.seen, l.Index) {
		if k.seen = append(k.seen, l.Index); len(k.seen) == k.entryNumber {
			k.leader = m
		}
	}
	if k.victim == nil && m == k.leader && p == k.point && l.Index == k.seen[k.entryNumber-1] {
		k.victim = m
		k.cluster.Crash(m)
	}
}

// promotionRun is a cluster with rollout controllers that runs one promotion.
type promotionRun struct {
	*controllerCluster
	kill *leaderKillPlan
}

func newPromotionRun(t *testing.T, kill *leaderKillPlan) *promotionRun {
	c := clustertest.Start(t, clustertest.Options{Nodes: 3, Seed: 7, Around: kill.onLogEntry})
	v := &promotionRun{
		controllerCluster: &controllerCluster{t: t, cluster: c, stopController: map[*clustertest.Member]func(){}}, kill: kill,
	}
	kill.cluster = c
	for _, m := range c.Members() {
		v.startController(m)
	}
	// The leader upgrades the state version asynchronously, which would add an entry in some runs.
	c.Wait("the newest state version is in force", 30*time.Second, func() bool {
		return c.WaitLeader().State().ClusterVersion() == fsm.StateVersion
	})
	return v
}

// proposeAs proposes a command as an actor through a follower. A leader kill loses the response, so it retries with the same request ID
// until the outcome is known.
func (r *promotionRun) proposeAs(user, id string, c fsm.Command) fsm.Receipt {
	r.t.Helper()
	command, err := fsm.EncodeCommand(c)
	require.NoError(r.t, err)
	for {
		receipt, err := r.proposeOnce(&fsm.Proposal{RequestID: id, Actor: model.Actor{Kind: model.ActorUser, ID: user}, Command: command})
		var e *model.Error
		if !errors.As(err, &e) || e.Kind != model.KindUnknownOutcome && e.Kind != model.KindNoQuorum && e.Kind != model.KindNotLeader {
			require.NoError(r.t, err)
			return receipt
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func (r *promotionRun) proposeOnce(p *fsm.Proposal) (fsm.Receipt, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	leader := r.cluster.Leader()
	for _, m := range r.cluster.Up() {
		if node := m.Node(); m != leader && node != nil {
			return node.Propose(ctx, p)
		}
	}
	return fsm.Receipt{}, &model.Error{Kind: model.KindNoQuorum}
}

var (
	devScope     = model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}
	stagingScope = model.Scope{Tenant: fsm.DefaultTenant, Environment: "staging"}
)

// flagCount is the final number of flags in dev. Together they exceed the size of one entry.
const flagCount = 9

// largeFlag returns a flag of about 16 KiB.
func largeFlag(t *testing.T, key, note string) *evaluator.Flag {
	f, err := evaluator.DecodeFlag(fmt.Appendf(nil,
		`{"key":%q,"type":"string","enabled":true,"variants":[{"key":"on","value":%q},{"key":"off","value":"off"}],
		"off":"off","default":{"variant":"on"}}`, key, note+strings.Repeat("x", 16<<10)))
	require.NoError(t, err)
	return f
}

// writeLargeFlagsToDev fills dev with a staged write: first the parts, then the commit.
func (r *promotionRun) writeLargeFlagsToDev() {
	batch := fsm.Batch{Scope: devScope}
	for i := range flagCount {
		batch.Commands = append(batch.Commands, fsm.PutFlag{Scope: devScope, Flag: largeFlag(r.t, fmt.Sprintf("f%d", i), "new")})
	}
	parts, err := fsm.Split(batch, "load")
	require.NoError(r.t, err)
	require.Greater(r.t, len(parts), flagCount/2, "large enough to be staged")
	for i, part := range parts {
		r.proposeAs("ann", fmt.Sprintf("load-%d", i), part)
	}
}

// openApprovedPromotion opens a full promotion of dev into staging and gets it approved.
func (r *promotionRun) openApprovedPromotion() string {
	opened := r.proposeAs("ann", "open", fsm.OpenPromotion{Scope: stagingScope, Source: "dev", Type: fsm.PromotionFull})
	_, leads := r.cluster.WaitLeader().Running()
	require.NoError(r.t, leads.Wait(context.Background(), opened.Revision))
	env, _ := leads.State().Environment(stagingScope.Tenant, stagingScope.Environment)
	change, ok := env.Opened(opened.Revision)
	require.True(r.t, ok)
	r.proposeAs("ann", "validate", fsm.TransitionChange{Scope: stagingScope, ID: change.ID, Action: fsm.ChangeActionValidate})
	r.proposeAs("bob", "approve", fsm.TransitionChange{Scope: stagingScope, ID: change.ID, Action: fsm.ChangeActionApprove})
	return change.ID
}

// recordServedStates records every state that an environment serves on each member until the member is first killed.
func (r *promotionRun) recordServedStates(scope model.Scope) (seen func() map[string][]string) {
	ctx, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	out := make([][]string, len(r.cluster.Members()))
	for i, m := range r.cluster.Members() {
		live, ok := m.Store().Live(scope.Tenant, scope.Environment)
		require.True(r.t, ok)
		watching.Go(func() {
			for {
				s := live.Snapshot()
				if line := summarizeSnapshot(s); len(out[i]) == 0 || out[i][len(out[i])-1] != line {
					out[i] = append(out[i], line)
				}
				if _, err := live.Wait(ctx, s); err != nil {
					return
				}
			}
		})
	}
	return func() map[string][]string {
		cancel()
		watching.Wait()
		lines := map[string][]string{}
		for i, m := range r.cluster.Members() {
			lines[m.Name] = out[i]
		}
		return lines
	}
}

// summarizeSnapshot summarizes a snapshot's content in one line, without its revision.
func summarizeSnapshot(s *evaluator.Snapshot) string {
	var lines []string
	for i := range flagCount {
		key := fmt.Sprintf("f%d", i)
		r := s.Evaluate(key, evaluator.NewContext("u"))
		lines = append(lines, key+string(r.Reason)+r.Variant+r.Value.AsString())
	}
	old := s.Evaluate("old", evaluator.NewContext("u"))
	sum := sha256.Sum256([]byte(strings.Join(append(lines, "old"+string(old.Reason)+old.Variant), ",")))
	return fmt.Sprintf("%d %s", s.Len(), hex.EncodeToString(sum[:4]))
}

// promotionOutcome is the final state of a promotionRun. It must not depend on when the leader was killed.
type promotionOutcome struct {
	Status         fsm.ChangeStatus
	Actions        []fsm.ChangeAction
	DeclaredHashes map[string]string // by environment
	AuditEvents    []string          // audit events, without revisions and times
}

// restartKilledAndWaitForOutcome restarts the killed member, waits until all nodes converge, and returns their state.
func (r *promotionRun) restartKilledAndWaitForOutcome(id string) (promotionOutcome, int) {
	entries, victim := r.kill.disarm()
	if victim != nil {
		r.stopController[victim]()
		r.cluster.Restart(victim)
		r.startController(victim)
	}
	r.cluster.WaitQuiet()
	for _, stopController := range r.stopController {
		stopController()
	}
	r.cluster.WaitQuiet()
	var first promotionOutcome
	for i, m := range r.cluster.Members() {
		got := promotionOutcomeOf(r.t, m.State(), id)
		if i == 0 {
			first = got
		}
		require.Equal(r.t, first, got, "%s differs", m.Name)
	}
	return first, entries
}

func promotionOutcomeOf(t *testing.T, s *fsm.State, id string) promotionOutcome {
	a := promotionOutcome{DeclaredHashes: map[string]string{}}
	for _, env := range s.Environments(fsm.DefaultTenant) {
		a.DeclaredHashes[env.Key()] = env.DeclaredHash()
	}
	env, _ := s.Environment(stagingScope.Tenant, stagingScope.Environment)
	c, ok := env.Change(id)
	require.True(t, ok)
	a.Status = c.Status
	for _, e := range c.Events {
		a.Actions = append(a.Actions, e.Action)
	}
	for _, row := range s.Audit(0, 10_000) {
		if !strings.HasPrefix(row.Target, "cluster") {
			line := strings.Join([]string{
				row.Actor.Kind, row.Actor.ID, row.RequestID, row.Environment, row.Verb, row.Target, row.Reason, row.Approvals,
			}, " ")
			a.AuditEvents = append(a.AuditEvents, strings.ReplaceAll(line, id, "ID"))
		}
	}
	return a
}

// forEachKillPoint runs the scenario without a kill, and then once for each kill point of each entry after the setup.
func forEachKillPoint(t *testing.T, scenario func(t *testing.T, kill *leaderKillPlan) (promotionOutcome, int)) {
	var want promotionOutcome
	entries := 0
	synctest.Test(t, func(t *testing.T) { want, entries = scenario(t, &leaderKillPlan{}) })
	step := 1
	if testing.Short() {
		step = max(1, entries/3)
	}
	deaths := 0
	for at := 1; at <= entries; at += step {
		for _, point := range []clustertest.Point{clustertest.Appending, clustertest.Appended, clustertest.HasApplied} {
			t.Run(fmt.Sprintf("entry %d %s", at, point), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					kill := &leaderKillPlan{entryNumber: at, point: point}
					got, _ := scenario(t, kill)
					require.Equal(t, want, got)
					require.NotNil(t, kill.victim, "the leader was to die")
					deaths++
				})
			})
		}
	}
	t.Logf("%d entries, %d deaths", entries, deaths)
}

// requireAtomicSwitch checks that members served only the old or the new state, and that surviving members served both.
func requireAtomicSwitch(t *testing.T, v *promotionRun, seen map[string][]string) {
	t.Helper()
	var longest []string
	for _, lines := range seen {
		if len(lines) > len(longest) {
			longest = lines
		}
	}
	require.Len(t, longest, 2, "before and after, nothing between: %v", seen)
	for name, lines := range seen {
		require.Equal(t, longest[:len(lines)], lines, name)
		if v.kill.victim == nil || v.kill.victim.Name != name {
			require.Len(t, lines, 2, name)
		}
	}
}

// writeOldFlagsToStaging gives staging a flag that the promotion changes and one that it archives.
func (r *promotionRun) writeOldFlagsToStaging() {
	r.proposeAs("ann", "standing", fsm.Batch{Scope: stagingScope, Commands: []fsm.Command{
		fsm.PutFlag{Scope: stagingScope, Flag: largeFlag(r.t, "f0", "old")},
		fsm.PutFlag{Scope: stagingScope, Flag: largeFlag(r.t, "old", "")}}})
	r.cluster.WaitQuiet()
}

func TestPromotion_ExecutionSurvivesLeaderKills_Long(t *testing.T) {
	forEachKillPoint(t, func(t *testing.T, kill *leaderKillPlan) (promotionOutcome, int) {
		v := newPromotionRun(t, kill)
		v.writeOldFlagsToStaging()
		dev, target := v.recordServedStates(devScope), v.recordServedStates(stagingScope)
		kill.arm()
		v.writeLargeFlagsToDev()
		id := v.openApprovedPromotion()
		v.proposeAs("ann", "execute", fsm.TransitionChange{Scope: stagingScope, ID: id, Action: fsm.ChangeActionApply})
		got, entries := v.restartKilledAndWaitForOutcome(id)
		requireAtomicSwitch(t, v, dev())
		requireAtomicSwitch(t, v, target())
		require.Equal(t, fsm.ChangeCompleted, got.Status)
		return got, entries
	})
}

func TestPromotion_ScheduledExecutionSurvivesLeaderKills_Long(t *testing.T) {
	forEachKillPoint(t, func(t *testing.T, kill *leaderKillPlan) (promotionOutcome, int) {
		v := newPromotionRun(t, kill)
		v.writeOldFlagsToStaging()
		v.writeLargeFlagsToDev()
		id := v.openApprovedPromotion()
		v.cluster.WaitQuiet()
		seen := v.recordServedStates(stagingScope)
		at := v.cluster.WaitLeader().Node().Now().Add(20 * time.Second)
		kill.arm()
		v.proposeAs("ann", "later", fsm.TransitionChange{Scope: stagingScope, ID: id, Action: fsm.ChangeActionSchedule, At: at.UnixMilli()})
		time.Sleep(40 * time.Second)
		got, entries := v.restartKilledAndWaitForOutcome(id)
		requireAtomicSwitch(t, v, seen())
		require.Equal(t, fsm.ChangeCompleted, got.Status)
		env, _ := v.cluster.WaitLeader().State().Environment(stagingScope.Tenant, stagingScope.Environment)
		c, _ := env.Change(id)
		require.GreaterOrEqual(t, c.ExecutedAt, at.UnixMilli(), "not before its time")
		return got, entries
	})
}

func TestPromotion_RollbackSurvivesLeaderKills_Long(t *testing.T) {
	forEachKillPoint(t, func(t *testing.T, kill *leaderKillPlan) (promotionOutcome, int) {
		v := newPromotionRun(t, kill)
		v.writeOldFlagsToStaging()
		v.writeLargeFlagsToDev()
		before := declaredHash(v, stagingScope)
		id := v.openApprovedPromotion()
		v.proposeAs("ann", "execute", fsm.TransitionChange{Scope: stagingScope, ID: id, Action: fsm.ChangeActionApply})
		v.cluster.WaitQuiet()
		require.NotEqual(t, before, declaredHash(v, stagingScope))
		seen := v.recordServedStates(stagingScope)
		kill.arm()
		v.proposeAs("ann", "back", fsm.TransitionChange{Scope: stagingScope, ID: id, Action: fsm.ChangeActionRollback})
		v.proposeAs("ann", "back again", fsm.TransitionChange{Scope: stagingScope, ID: id, Action: fsm.ChangeActionRollback})
		got, entries := v.restartKilledAndWaitForOutcome(id)
		requireAtomicSwitch(t, v, seen())
		require.Equal(t, fsm.ChangeRolledBack, got.Status)
		require.Equal(t, before, got.DeclaredHashes[stagingScope.Environment], "the digests from before the promotion")
		return got, entries
	})
}

func declaredHash(v *promotionRun, scope model.Scope) string {
	env, _ := v.cluster.WaitLeader().State().Environment(scope.Tenant, scope.Environment)
	return env.DeclaredHash()
}
