package rollout_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/internal/notify"
)

// subscriber is an inbox with one receiver, named news, that subscribes to the events that wants selects.
type subscriber struct {
	fakeReceiver
	wants func(e *notify.Event) bool // nil: no events
}

func (s *subscriber) Listens() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.wants != nil
}

func (s *subscriber) Listeners(e *notify.Event) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.wants != nil && s.wants(e) {
		return []string{"news"}
	}
	return nil
}

func (s *subscriber) subscribeTo(f func(e *notify.Event) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wants = f
}

func allEvents(*notify.Event) bool { return true }

func withSubscriber(t *testing.T, test func(w *world, c *subscriber)) {
	t.Helper()
	c := &subscriber{wants: allEvents}
	withNotifier(t, c, func(w *world) {
		w.advanceTime(2 * time.Second)
		test(w, c)
	})
}

func TestNotifier_SendsEveryKindOfChange(t *testing.T) {
	flag := func(w *world, more string) {
		f, err := evaluator.DecodeFlag(
			[]byte(
				`{"key":"f","type":"boolean","variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"off"}` +
					more + `}`,
			))
		require.NoError(w.t, err)
		w.mustApply(fsm.PutFlag{Scope: dev, Flag: f})
	}
	withSubscriber(t, func(w *world, c *subscriber) {
		for _, step := range []struct {
			does func()
			is   string
		}{
			{func() { flag(w, "") }, "flag.created"},
			{func() { flag(w, `,"owner":"team"`) }, "flag.changed"},
			{func() { w.mustApply(fsm.SetEnabled{Scope: dev, Key: "f", Enabled: true}) }, "flag.enabled"},
			{func() { w.mustApply(fsm.Kill{Scope: dev, Key: "f", Reason: "errors"}) }, "flag.killed"},
			{func() { w.mustApply(fsm.Unkill{Scope: dev, Key: "f"}) }, "flag.unkilled"},
			{func() { w.mustApply(fsm.SetArchived{Scope: dev, Key: "f", Archived: true}) }, "flag.archived"},
			{func() { w.mustApply(fsm.DeleteFlag{Scope: dev, Key: "f"}) }, "flag.deleted"},
			{func() { w.mustApply(fsm.Freeze{Scope: dev, Reason: "incident"}) }, "environment.frozen"},
			{func() { w.mustApply(fsm.Unfreeze{Scope: dev}) }, "environment.unfrozen"},
			{func() { w.mustApply(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "s"}}) }, "segment.created"},
			{func() { w.mustApply(fsm.EditMembers{Scope: dev, Key: "s", Add: []string{"ann"}}) }, "segment.changed"},
		} {
			step.does()
			w.advanceTime(2 * time.Second)
			kinds, _ := c.receivedKindsAndDuplicates()
			require.Equal(t, step.is, kinds[len(kinds)-1])
		}
		kinds, repeats := c.receivedKindsAndDuplicates()
		require.Len(t, kinds, 11)
		require.Zero(t, repeats)
		killed := c.received[3]
		require.Equal(t, "ann", killed.Actor.ID)
		require.Equal(t, "flag/f", killed.Subject)
		require.JSONEq(t, `{"summary":"A killed flag serves its off variant to everyone, and so does every flag that requires it.",
			"severity":"critical","count":1,"changes":[{"type":"flag.killed","subject":"flag/f","reason":"errors"}]}`, string(killed.Data))
	})
}

// One write causes one notification, so that an import does not flood a chat.
func TestNotifier_OneNotificationPerWrite(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		var commands []fsm.Command
		for i := range 50 {
			f, err := evaluator.DecodeFlag(fmt.Appendf(
				nil,
				`{"key":"f%02d","type":"boolean","variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"on"}}`,
				i,
			))
			require.NoError(t, err)
			commands = append(commands, fsm.PutFlag{Scope: dev, Flag: f})
		}
		w.mustApply(fsm.Batch{Scope: dev, Commands: commands})
		w.advanceTime(2 * time.Second)
		kinds, _ := c.receivedKindsAndDuplicates()
		require.Equal(t, []string{"changes"}, kinds)
		var data notify.ChangeNotification
		require.NoError(t, json.Unmarshal(c.received[0].Data, &data))
		require.Equal(t, 50, data.Count)
		require.Len(t, data.Changes, 20)
		require.Equal(t, "environment/dev", c.received[0].Subject)
	})
}

func TestNotifier_WriteToSeveralTenantsNotifiesEachOfItsOwnChanges(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.mustApply(fsm.CreateTenant{Tenant: "acme"})
		c.subscribeTo(func(e *notify.Event) bool { return strings.HasPrefix(e.Subject, "token/") })
		binding := func(id, tenant string) fsm.WorkloadBinding {
			return fsm.WorkloadBinding{ID: id, Tenant: tenant, Name: "deploy", Issuer: "https://ci.example.com", Role: model.RoleEditor}
		}
		w.mustApplyAsSystem(fsm.SetWorkloads{
			Bindings: []fsm.WorkloadBinding{binding("deploy000001", dev.Tenant), binding("deploy000002", "acme")},
		})
		w.advanceTime(2 * time.Second)
		var subjects []string
		for _, n := range c.received {
			subjects = append(subjects, n.Tenant+" "+n.Subject)
		}
		require.Equal(t, []string{"default token/deploy000001", "acme token/deploy000002"}, subjects)
	})
}

// A leader failure around any log entry neither loses nor invents a change.
func TestNotifier_SurvivesLeaderFailure(t *testing.T) {
	for killAt := 1; killAt <= 6; killAt++ {
		for _, post := range []bool{false, true} {
			c := &subscriber{wants: allEvents}
			withNotifier(t, c, func(w *world) {
				w.failLeaderAtEntry(killAt, post)
				w.advanceTime(3 * time.Second)
				for i := range 5 {
					w.createFlagServingOff(fmt.Sprint("f", i))
					w.advanceTime(400 * time.Millisecond)
				}
				w.advanceTime(time.Minute)
				var subjects []string
				c.mu.Lock()
				defer c.mu.Unlock()
				seen := map[string]bool{}
				for _, n := range c.received {
					if !seen[n.ID] {
						subjects = append(subjects, n.Subject)
					}
					seen[n.ID] = true
				}
				require.Equal(t, []string{"flag/f0", "flag/f1", "flag/f2", "flag/f3", "flag/f4"}, subjects,
					"killed at %d, after the entry: %v", killAt, post)
			})
		}
	}
}

// A restore resets the sequence numbers of audit events and notifications to those of the backup. Later changes must be sent immediately.
func TestNotifier_ResumesAfterRestore(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.createFlagServingOff("f")
		w.advanceTime(2 * time.Second)
		backup := w.store.State()
		for i := range 5 {
			w.createFlagServingOff(fmt.Sprint("lost", i))
			w.startRollout(strings.Replace(notifyingPlan, "flag: f", fmt.Sprint("flag: lost", i), 1))
			w.advanceTime(2 * time.Second)
		}
		w.advanceTime(time.Minute)
		w.restoreBackup(backup)
		w.advanceTime(2 * time.Second)
		c.mu.Lock()
		c.received = nil
		c.mu.Unlock()
		w.mustApply(fsm.Kill{Scope: dev, Key: "f", Reason: "errors"})
		w.advanceTime(2 * time.Second)
		kinds, _ := c.receivedKindsAndDuplicates()
		require.Equal(t, []string{"flag.killed"}, kinds)
	})
}

// A subscriber to rollout events gets the notifications that a plan would send, and only once if the plan also names it.
func TestNotifier_SendsRolloutEventsOnce(t *testing.T) {
	for notifyField, times := range map[string]int{"": 1, "\nnotify: [webhook:news]\n": 1} {
		withSubscriber(t, func(w *world, c *subscriber) {
			w.createFlagServingOff("f")
			c.subscribeTo(func(e *notify.Event) bool { return strings.HasPrefix(e.Type, "rollout.") })
			w.startRollout(strings.Replace(notifyingPlan, "notify: [webhook:releases]", "", 1) + notifyField)
			w.advanceTime(time.Minute)
			kinds, _ := c.receivedKindsAndDuplicates()
			kinds = slices.DeleteFunc(kinds, func(k string) bool { return !strings.HasPrefix(k, "rollout.") })
			require.Equal(t, slices.Repeat(completedRolloutEvents, times), kinds)
		})
	}
}

func TestNotifier_WritesNothingWithoutSubscribers(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.createFlagServingOff("f")
		w.advanceTime(2 * time.Second)
		c.subscribeTo(nil)
		w.createFlagServingOff("g")
		w.advanceTime(2 * time.Second)
		require.Zero(t, w.store.State().NextToNotify())
		at := w.store.State().Index()
		w.createFlagServingOff("h")
		w.advanceTime(time.Hour)
		require.Equal(t, at+1, w.store.State().Index())
		c.subscribeTo(allEvents)
		w.createFlagServingOff("i")
		w.advanceTime(2 * time.Minute)
		w.createFlagServingOff("j")
		w.advanceTime(2 * time.Second)
		var subjects []string
		for _, n := range c.received {
			subjects = append(subjects, n.Subject)
		}
		require.Equal(t, []string{"flag/f", "flag/j"}, subjects, "events without a subscriber are not delivered later")
	})
}

// A new receiver gets no old events, although a new leader starts at the stored audit cursor.
func TestNotifier_NewReceiverGetsOnlyNewEvents(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		c.subscribeTo(func(*notify.Event) bool { return false })
		before := w.store.State().Index()
		for i := range 600 {
			w.createFlagServingOff(fmt.Sprint("old", i))
			w.advanceTime(time.Second)
		}
		w.advanceTime(time.Minute)
		at := w.store.State().Index()
		require.LessOrEqual(t, at-before, uint64(600+12), "one entry a minute says how far it is")
		w.advanceTime(time.Hour)
		require.Equal(t, at, w.store.State().Index(), "none while nothing changes")
		c.subscribeTo(allEvents)
		w.electNewLeader()
		w.advanceTime(2 * time.Second)
		w.createFlagServingOff("new")
		w.advanceTime(2 * time.Second)
		kinds, _ := c.receivedKindsAndDuplicates()
		require.Equal(t, []string{"flag.created"}, kinds)
		require.Equal(t, "flag/new", c.received[0].Subject)
	})
}

func TestNotifier_OnlyFlagEventsHaveTags(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		c.subscribeTo(func(e *notify.Event) bool { return slices.Contains(e.Tags(), "payments") })
		for _, tags := range []string{`[]`, `["payments"]`} {
			f, err := evaluator.DecodeFlag(
				[]byte(`{"key":"f` + fmt.Sprint(len(tags)) +
					`","type":"boolean","variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"on"},"tags":` +
					tags + `}`))
			require.NoError(t, err)
			w.mustApply(fsm.PutFlag{Scope: dev, Flag: f})
			w.mustApply(fsm.DeleteFlag{Scope: dev, Key: f.Key})
		}
		w.mustApply(fsm.Freeze{Scope: dev, Reason: "incident"})
		w.advanceTime(5 * time.Second)
		kinds, _ := c.receivedKindsAndDuplicates()
		require.Equal(t, []string{"flag.created", "flag.deleted"}, kinds)
	})
}

func TestNotifier_KillDoesNotWaitBehindBacklog(t *testing.T) {
	c := &subscriber{wants: allEvents}
	withObservedController(t, fsm.StateVersion, c, func(w *observedWorld) {
		w.whileStopped(func() {
			w.createFlagServingOff("f")
			for range 200 { // the notifications need several log entries
				w.mustApply(fsm.Freeze{Scope: dev, Reason: strings.Repeat("x", 300)})
				w.mustApply(fsm.Unfreeze{Scope: dev})
			}
			w.mustApply(fsm.Kill{Scope: dev, Key: "f", Reason: "errors"})
		})
		w.advanceTime(500 * time.Millisecond)
		kinds, _ := c.receivedKindsAndDuplicates()
		require.Len(t, kinds, 402)
		assert.Equal(t, "flag.killed", kinds[401])
		w.requireEntriesFit()
		assert.Empty(t, c.newestNotification(t, "environment.frozen").Summary, "a freeze has no effect on users")

		w.advanceTime(2 * time.Second)
		results := 0
		for _, command := range proposedCommands[fsm.RecordDeliveries](w) {
			results += len(command.Settled)
		}
		assert.Less(t, results, 10, "consecutive successes share a result")
	})
}

func TestNotifier_ReportsEventsThatLeftAuditLog(t *testing.T) {
	c := &subscriber{wants: func(e *notify.Event) bool { return e.Subject == "segment/s" }}
	withObservedController(t, fsm.StateVersion, c, func(w *observedWorld) {
		w.whileStopped(func() {
			for batch := range 9 {
				var commands []fsm.Command
				for i := range 915 {
					commands = append(commands,
						fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: fmt.Sprint("s", batch, "-", i)}})
				}
				w.mustApply(fsm.Batch{Scope: dev, Commands: commands})
			}
		})
		w.advanceTime(100 * time.Millisecond)
		assert.Regexp(t, "level=WARN .*too many changes at once.* changes=43\n", w.logText())
	})
}

func TestNotifier_SkipsRolloutsAndGuardsOfDeletedEnvironment(t *testing.T) {
	for name, recreate := range map[string]bool{"deleted": false, "created again": true} {
		t.Run(name, func(t *testing.T) {
			withSubscriber(t, func(w *world, c *subscriber) {
				w.whileStopped(func() {
					qa := w.createQAEnvironment()
					id := w.startRolloutIn(qa, planWithoutMetrics)
					w.mustApply(fsm.TransitionRollout{Scope: qa, ID: id, Action: model.RolloutActionAbort})
					w.mustApply(fsm.OpenChange{Scope: qa, Title: "off", Commands: []fsm.Command{fsm.SetEnabled{Scope: qa, Key: "f"}}})
					env, _ := w.store.State().Environment(qa.Tenant, qa.Environment)
					_, err := w.tryApplyAs(model.Actor{Kind: "user", ID: "bob"},
						fsm.TransitionChange{Scope: qa, ID: env.Changes()[0].ID, Action: fsm.ChangeActionApprove}, nil)
					require.NoError(t, err)
					w.mustApply(fsm.TransitionChange{Scope: qa, ID: env.Changes()[0].ID, Action: fsm.ChangeActionCancel})
					w.mustApply(
						fsm.PutTemplate{Scope: qa, Template: &model.PlanTemplate{Key: "standard", Default: true, Plan: guardPlan()}})
					_, err = w.tryApplyGuarded(fsm.SetEnabled{Scope: qa, Key: "f"}, &model.GuardOptions{For: 60_000})
					require.NoError(t, err)
					env, _ = w.store.State().Environment(qa.Tenant, qa.Environment)
					w.mustApply(fsm.EndGuard{Scope: qa, ID: env.Guards()[0].ID, Cancel: true})
					w.deleteQAEnvironment()
					if recreate {
						w.createQAEnvironment()
					}
				})
				w.advanceTime(2 * time.Second)
				kinds, _ := c.receivedKindsAndDuplicates()
				assert.Subset(t, kinds, []string{"change.opened", "change.approved", "environment.deleted"})
				assert.NotRegexp(t, `rollout\.|guard\.`, strings.Join(kinds, " "))
				opened := c.newestNotification(t, "change.opened")
				assert.Empty(t, opened.Title+opened.Next)
				assert.Equal(t, map[bool]string{true: effect.Unknown}[recreate], opened.Summary)
			})
		})
	}
}

func TestNotifier_RolloutsAndGuardsHaveTagsOfTheirFlags(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		c.subscribeTo(func(e *notify.Event) bool {
			return slices.Contains(e.Tags(), "payments") && !strings.HasPrefix(e.Type, "flag.")
		})
		w.guardAllWritesForOneMinute()
		w.mustApply(putBooleanCommand(t, "untagged", ""))
		w.mustApply(putBooleanCommand(t, "f", `,"enabled":true,"tags":["payments"]`))
		tagged := w.guards()[0].ID
		w.mustApply(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "f"}})
		w.advanceTime(2 * time.Second)
		require.Len(t, c.received, 1)
		assert.Equal(t, "guard/"+tagged, c.received[0].Subject)

		w.startRollout(strings.Replace(planWithoutMetrics, `"on"`, `"off"`, 1))
		w.advanceTime(2 * time.Second)
		kinds, _ := c.receivedKindsAndDuplicates()
		assert.Contains(t, kinds, "rollout.started")
	})
}

func TestNotifier_NamesMissingApprovals(t *testing.T) {
	const usesSegment = `,"enabled":true,"rules":[{"id":"r","if":[{"operator":"segment","values":["vip"]}],"then":{"variant":"off"}}]`
	withSubscriber(t, func(w *world, c *subscriber) {
		w.mustApply(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "vip", Owner: "sales"}})
		w.mustApply(putBooleanCommand(t, "banner", `,"owner":"web"`+usesSegment))
		w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{TeamApproval: new(true)}})
		w.mustApply(fsm.OpenChange{Scope: dev, Title: "add a member", Commands: []fsm.Command{
			fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "vip", Owner: "sales", Include: []string{"u"}}},
		}})
		w.advanceTime(2 * time.Second)
		assert.Contains(t, c.newestNotification(t, "change.opened").Next, "the approval of each of these teams: web")
	})
	withSubscriber(t, func(w *world, c *subscriber) {
		id := w.openPromotionOfF()
		w.advanceTime(2 * time.Second)
		assert.Empty(t, c.newestNotification(t, "promotion.validated").Next, "the policy requires no approval")
		w.mustApply(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionCancel})
		w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
		w.mustApply(fsm.OpenPromotion{Scope: dev, Source: promotionSource.Environment, Type: fsm.PromotionFull})
		id = w.devEnvironment().Changes()[0].ID
		w.mustApply(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionValidate})
		w.advanceTime(2 * time.Second)
		assert.Equal(t, "It needs 1 more approval. To approve it: hoist promotion approve "+id,
			c.newestNotification(t, "promotion.validated").Next)
	})
}

func TestNotifier_NamesApprovalsOnlyWhileRequestStillNeedsThem(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{
			RequiredApprovals: new(1), Approvers: &[]string{"pay", "web"},
			ApproverScopes: &map[string]model.Selector{"pay": {"owner:pay"}, "web": {"owner:web"}},
		}})
		approver := w.createTokenActor("000000000001",
			model.Grant{Kind: model.TokenAdmin, Owner: "bob", Role: model.RoleApprover, Groups: []string{"pay"}})
		var id string
		w.whileStopped(func() {
			w.mustApply(fsm.OpenChange{
				Scope: dev, Title: "Two teams", Commands: []fsm.Command{ownedFlagCommand(t, "f", "pay"), ownedFlagCommand(t, "g", "web")},
			})
			id = w.devEnvironment().Changes()[0].ID
			_, err := w.tryApplyAs(approver, fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionApprove}, nil)
			require.NoError(t, err)
		})
		w.advanceTime(2 * time.Second)
		opened := c.newestNotification(t, "change.opened")
		assert.Equal(t, "Two teams", opened.Title)
		assert.Empty(t, opened.Next, "the request has changed since")
		assert.Contains(t, c.newestNotification(t, "change.approval_added").Next, "It needs the approval of another approver group.")

		w.mustApply(fsm.OpenChange{Scope: dev, Title: "t", Commands: []fsm.Command{ownedFlagCommand(t, "h", "pay")}})
		w.mustApply(fsm.TransitionChange{Scope: dev, ID: w.devEnvironment().Changes()[0].ID, Action: fsm.ChangeActionCancel})
		w.advanceTime(2 * time.Second)
		assert.Empty(t, c.newestNotification(t, "change.cancelled").Next)
	})
}
