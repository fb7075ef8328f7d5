package rollout_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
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

func putBooleanCommand(t *testing.T, key, more string) fsm.PutFlag {
	f, err := evaluator.DecodeFlag(
		[]byte(`{"key":"` + key + `","type":"boolean","variants":[{"key":"on","value":true},{"key":"off","value":false}],
		"off":"off","default":{"variant":"on"}` + more + `}`))
	require.NoError(t, err)
	return fsm.PutFlag{Scope: dev, Flag: f}
}

func TestNotifier_OneWriteMatchesEachOfItsEventTypes(t *testing.T) {
	for _, kind := range []string{"flag.disabled", "flag.archived", "flag.changed"} {
		withSubscriber(t, func(w *world, c *subscriber) {
			w.mustApply(putBooleanCommand(t, "f", `,"enabled":true`))
			w.advanceTime(2 * time.Second)
			c.subscribeTo(func(e *notify.Event) bool { return e.Type == kind })
			w.mustApply(putBooleanCommand(t, "f", `,"archived":true,"description":"over"`))
			w.advanceTime(2 * time.Second)
			got := c.newestNotification(t, kind)
			require.Equal(t, 1, got.Count)
			require.Equal(t, []string{
				"flag f: enabled true → false", "flag f: archived false → true", "flag f: description changed",
			}, got.Diff)
		})
	}
}

func TestNotifier_StatesEffectOfWritesAndRequests(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.mustApply(putBooleanCommand(t, "f", ""))
		w.mustApply(fsm.OpenChange{Scope: dev, Title: "Pilot", Commands: []fsm.Command{putBooleanCommand(t, "f", `,"enabled":true`)}})
		w.advanceTime(2 * time.Second)
		const launch = "Everyone gets `on` instead of `off`."
		opened := c.newestNotification(t, "change.opened")
		require.Equal(t, "Flag `f`: "+launch, opened.Summary)
		require.Equal(t, []string{"flag f: enabled false → true"}, opened.Diff)
		require.Equal(t, []effect.Row{{Flag: "f", Who: "everyone", Before: "`off`", After: "`on`", Sentence: launch}}, opened.Rows)

		w.mustApply(putBooleanCommand(t, "f", `,"enabled":true`))
		w.mustApply(fsm.Kill{Scope: dev, Key: "f", Reason: "errors"}) // before the notifier has read the launch
		w.advanceTime(2 * time.Second)
		require.Equal(t, launch, c.newestNotification(t, "flag.enabled").Summary)
		require.Contains(t, c.newestNotification(t, "flag.killed").Summary, "off variant to everyone")

		w.mustApply(putBooleanCommand(t, "z", ""))
		w.advanceTime(2 * time.Second)
		batch := fsm.Batch{Scope: dev}
		for i := range 30 {
			batch.Commands = append(batch.Commands, putBooleanCommand(t, fmt.Sprint("g", i), ""))
		}
		batch.Commands = append(batch.Commands, putBooleanCommand(t, "z", `,"enabled":true`))
		w.mustApply(batch)
		w.advanceTime(2 * time.Second)
		many := c.newestNotification(t, "changes")
		require.Len(t, many.Diff, 20)
		require.Equal(t, "flag z: enabled false → true", many.Diff[0], "new flags do not displace an existing one")
		require.True(t, many.MoreDiff)
	})
}

func TestNotifier_ReportsWhatARequestStillNeeds(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.mustApply(putBooleanCommand(t, "base", ""))
		w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(2)}})
		w.mustApply(fsm.OpenChange{Scope: dev, Title: "Pilot", Commands: []fsm.Command{
			putBooleanCommand(t, "f", `,"enabled":true,"prerequisites":[{"flag":"base","variants":["on"]}]`),
		}})
		env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
		id := env.Changes()[0].ID
		approveAs := func(name string) {
			_, err := w.tryApplyAs(model.Actor{Kind: "user", ID: name},
				fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionApprove}, nil)
			require.NoError(t, err)
			w.advanceTime(2 * time.Second)
		}
		approveAs("bob")
		require.Equal(t, "It needs 1 more approval. To approve it: hoist change approve "+id,
			c.newestNotification(t, "change.approval_added").Next)
		approveAs("cy")
		require.Empty(t, c.newestNotification(t, "change.approved").Next)

		w.mustApply(fsm.SetEnabled{Scope: dev, Key: "base", Enabled: true})
		w.advanceTime(2 * time.Second)
		require.Equal(t, 1, c.newestNotification(t, "flag.enabled").Count, "the edit keeps its own notification")
		reset := c.newestNotification(t, "change.approvals_reset")
		require.Contains(t, reset.Changes[0].Reason, "flag/base was changed")
		require.Contains(t, reset.Summary, "`on`")
		require.Contains(t, reset.Next, "2 more approvals")
	})
}

func TestNotifier_StatesEffectOfRequestedRollback(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		source := putBooleanCommand(t, "f", `,"enabled":true`)
		source.Scope = promotionSource
		w.mustApply(source)
		w.mustApply(putBooleanCommand(t, "f", ""))
		w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{promotionSource.Environment}}})
		w.mustApply(fsm.OpenPromotion{Scope: dev, Source: promotionSource.Environment, Type: fsm.PromotionFull})
		env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
		id := env.Changes()[0].ID
		w.mustApply(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionValidate})
		w.mustApply(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionApply})
		w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
		const tokenID = "000000000001"
		w.mustApply(fsm.CreateToken{ID: tokenID, Digest: model.RecordHash([]byte("ed")),
			Grant: model.Grant{Tenant: dev.Tenant, Kind: model.TokenAdmin, Owner: "ed", Role: model.RoleEditor}})
		token, _ := w.store.State().Token(tokenID)
		_, err := w.tryApplyAs(token.Actor("", ""), fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionRollback}, nil)
		require.NoError(t, err)
		w.advanceTime(2 * time.Second)
		requested := c.newestNotification(t, "promotion.rollback_requested")
		require.Contains(t, requested.Summary, "Everyone gets `off`")
		require.Contains(t, requested.Next, "hoist change approve")
	})
}

func TestNotifier_LimitsEffectToReceiversPart(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		const rules = `,"enabled":true,"rules":[{"id":"r","if":[{"operator":"segment","values":["vip"]}],"then":{"variant":"off"}}]`
		w.mustApply(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "vip", Owner: "sales"}})
		w.mustApply(putBooleanCommand(t, "ours", `,"owner":"web","tags":["web"]`+rules))
		w.mustApply(putBooleanCommand(t, "theirs", `,"owner":"ads"`+rules))
		w.addSlackTargetWithBehavior(dev.Tenant+"/web", "ok", fsm.NotificationSettings{Owners: []string{"web"}})
		w.advanceTime(2 * time.Second)
		c.subscribeTo(func(e *notify.Event) bool { return strings.Join(e.Tags(), "") == "web" })
		w.mustApply(fsm.Batch{
			Scope: dev, Commands: []fsm.Command{
				fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "vip", Owner: "sales", Include: []string{"ann"}}},
				putBooleanCommand(t, "ours", `,"owner":"web","tags":["web"],"name":"Ours"`+rules),
				putBooleanCommand(t,
					"theirs", `,"owner":"ads","name":"Theirs"`+rules),
			},
		})
		w.advanceTime(2 * time.Second)
		queue, ok := w.store.State().Receiver(w.store.State().NotificationTargets(dev.Tenant)[0].Queue())
		require.True(t, ok)
		var byOwner notificationData
		require.NoError(t, json.Unmarshal(queue.Waiting()[len(queue.Waiting())-1].Data, &byOwner))
		for users, got := range map[string]notificationData{"1 listed user": byOwner, "`ann`": c.newestNotification(t, "flag.changed")} {
			require.Contains(t, got.Summary, users)
			require.NotContains(t, got.Summary, "theirs")
			require.Equal(t, []string{"flag ours: name (none) → Ours"}, got.Diff)
		}
	})
}

// stallingAudience is a subscriber to all events that calls a function before it decides on an event.
type stallingAudience struct {
	subscriber
	before func(e *notify.Event)
}

func (a *stallingAudience) Listeners(e *notify.Event) []string {
	a.before(e)
	return a.subscriber.Listeners(e)
}

// The audience is asked about the dependent flag only while the effect of a write to its prerequisite is computed.
func TestNotifier_SendsNotificationWithoutEffectThatFailsOrTakesTooLong(t *testing.T) {
	unexamined := effect.Unexamined().Summary
	for name, c := range map[string]struct {
		subject       string // of the event at which the audience first stalls
		stall         func()
		examined      bool // the effect of the write was begun
		laterExamined bool // that of a write two seconds later was completed
		logged        string
	}{
		"a panic":                      {"flag/dependent", func() { panic("broken") }, true, true, "cause=broken"},
		"a slow effect":                {"flag/dependent", func() { time.Sleep(time.Second) }, true, true, ""},
		"an effect that keeps running": {"flag/dependent", func() { time.Sleep(3 * time.Second) }, true, false, ""},
		"no time is left":              {"flag/base", func() { time.Sleep(time.Second) }, false, true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			var armed, examined atomic.Bool
			audience := &stallingAudience{subscriber: subscriber{wants: allEvents}, before: func(e *notify.Event) {
				examined.CompareAndSwap(false, e.Subject == "flag/dependent")
				if e.Subject == c.subject && armed.Swap(false) {
					c.stall()
				}
			}}
			withObservedController(t, fsm.StateVersion, audience, func(w *observedWorld) {
				w.mustApply(putBooleanCommand(t, "base", ""))
				w.mustApply(putBooleanCommand(t, "dependent", `,"enabled":true,"prerequisites":[{"flag":"base","variants":["on"]}]`))
				w.advanceTime(3 * time.Second)
				armed.Store(true)
				examined.Store(false)
				w.mustApply(fsm.SetEnabled{Scope: dev, Key: "base", Enabled: true})
				w.advanceTime(2 * time.Second)
				assert.Equal(t, unexamined, audience.newestNotification(t, "flag.enabled").Summary)
				assert.Equal(t, c.examined, examined.Load())
				assert.Contains(t, w.logText(), c.logged)

				w.mustApply(fsm.SetEnabled{Scope: dev, Key: "base"})
				w.advanceTime(2 * time.Second)
				assert.Equal(t, c.laterExamined, audience.newestNotification(t, "flag.disabled").Summary != unexamined)
			})
		})
	}
}

func TestNotifier_StatesEffectOfRequestThatHasChangedSince(t *testing.T) {
	const launch, withdrawal = "Everyone gets `on`", "Everyone gets `off`"
	for name, c := range map[string]struct {
		writes func(w *world, promotion string)
		want   map[string]string // a part of the summary, by event type
	}{
		"cancelled": {func(w *world, id string) {
			w.mustApply(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionCancel})
		}, map[string]string{"promotion.validated": "Nothing was applied."}},
		"no longer applicable": {func(w *world, _ string) {
			w.mustApply(fsm.OpenChange{
				Scope: dev, Title: "on", Commands: []fsm.Command{fsm.SetEnabled{Scope: dev, Key: "f", Enabled: true}},
			})
			w.mustApply(fsm.SetArchived{Scope: dev, Key: "f", Archived: true})
			w.mustApply(fsm.DeleteFlag{Scope: dev, Key: "f"})
		}, map[string]string{"change.opened": "cannot be applied as it is"}},
		"rolled back after a request": {func(w *world, id string) {
			w.mustApply(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionApply})
			w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
			editor := w.createTokenActor("000000000001", model.Grant{Kind: model.TokenAdmin, Owner: "ed", Role: model.RoleEditor})
			_, err := w.tryApplyAs(editor, fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionRollback}, nil)
			require.NoError(w.t, err)
			w.mustApply(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionRollback})
		}, map[string]string{"promotion.executed": launch, "promotion.rollback_requested": withdrawal, "promotion.rolled_back": withdrawal}},
	} {
		t.Run(name, func(t *testing.T) {
			withSubscriber(t, func(w *world, s *subscriber) {
				s.subscribeTo(func(e *notify.Event) bool { return c.want[e.Type] != "" })
				w.whileStopped(func() { c.writes(w, w.openPromotionOfF()) })
				w.advanceTime(2 * time.Second)
				for kind, want := range c.want {
					assert.Contains(t, s.newestNotification(t, kind).Summary, want, kind)
				}
			})
		})
	}
}

func (w *world) createTokenActor(id string, grant model.Grant) model.Actor {
	grant.Tenant = dev.Tenant
	w.mustApply(fsm.CreateToken{ID: id, Digest: model.RecordHash([]byte(id)), Grant: grant})
	token, _ := w.store.State().Token(id)
	return token.Actor("", "")
}

func TestNotifier_DoesNotClaimThatHiddenFlagsAreUnaffected(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.mustApply(putBooleanCommand(t, "ours", `,"tags":["web"]`))
		w.mustApply(putBooleanCommand(t, "theirs", ""))
		w.advanceTime(2 * time.Second)
		c.subscribeTo(func(e *notify.Event) bool { return slices.Contains(e.Tags(), "web") })
		w.mustApply(fsm.Batch{Scope: dev, Commands: []fsm.Command{
			putBooleanCommand(t, "ours", `,"tags":["web"],"name":"Ours"`), putBooleanCommand(t, "theirs", `,"enabled":true`),
		}})
		w.advanceTime(2 * time.Second)
		assert.Equal(t, "No user is affected through the flags that this receiver follows.",
			c.newestNotification(t, "flag.changed").Summary)
	})
}

func TestNotifier_DiffOfSegmentMembers(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		diff := func(write fsm.Command) string {
			w.mustApply(write)
			w.advanceTime(2 * time.Second)
			return strings.Join(c.newestNotification(t, "segment.changed").Diff, "\n")
		}
		var members []string
		for i := range 1100 { // a long list stores edits as deltas
			members = append(members, fmt.Sprint("user-", i))
		}
		w.mustApply(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "s", Include: members}})
		assert.Regexp(t, `^segment s: \D+ \+2 −1: adds a, b; removes user-0$`,
			diff(fsm.EditMembers{Scope: dev, Key: "s", Add: []string{"a", "b"}, Remove: members[:1]}))
		assert.Equal(t, "segment s: owner (none) → sales", diff(fsm.PutSegment{
			Scope: dev, Segment: &evaluator.Segment{Key: "s", Owner: "sales", Include: slices.Concat(members[1:], []string{"a", "b"})},
		}), "the members are unchanged")
	})
}

// The history of an item holds 20 versions, so the version before the oldest of them is unknown. The item must not appear to be new.
func TestNotifier_OmitsDiffWhoseEarlierVersionIsLost(t *testing.T) {
	for kind, write := range map[string]func(name string) fsm.Command{
		"flag": func(name string) fsm.Command { return ownedFlagCommand(t, "x", name) },
		"segment": func(name string) fsm.Command {
			return fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "x", Owner: name}}
		},
	} {
		withSubscriber(t, func(w *world, c *subscriber) {
			w.whileStopped(func() {
				for i := range 22 {
					w.mustApply(write(fmt.Sprint("team", i)))
				}
			})
			w.advanceTime(2 * time.Second)
			require.Len(t, c.received, 22)
			assert.NotContains(t, string(c.received[2].Data), `"diff"`, kind)
			assert.Contains(t, string(c.received[3].Data), kind+" x: owner team2 → team3")
		})
	}
}

func TestNotifier_DiffCoversSubscribedChangesWithDeletionsLast(t *testing.T) {
	for subscription, want := range map[string]string{
		"flag.*":       `^flag z: enabled false → true\n[^\n]*flag a[^\n]*$`,
		"flag.enabled": `^flag z: enabled false → true$`,
	} {
		withSubscriber(t, func(w *world, c *subscriber) {
			w.mustApply(putBooleanCommand(t, "a", ""))
			w.mustApply(putBooleanCommand(t, "z", ""))
			w.advanceTime(2 * time.Second)
			c.subscribeTo(func(e *notify.Event) bool { return model.MatchKey(subscription, e.Type) })
			w.mustApply(fsm.Batch{Scope: dev, Commands: []fsm.Command{
				fsm.DeleteFlag{Scope: dev, Key: "a"}, fsm.SetEnabled{Scope: dev, Key: "z", Enabled: true},
			}})
			w.advanceTime(2 * time.Second)
			assert.Regexp(t, want, strings.Join(c.newestNotification(t, c.received[2].Kind).Diff, "\n"))
		})
	}
}

func TestNotifier_ReviewStatesEffectOfEmergencyWrite(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.mustApply(putBooleanCommand(t, "f", `,"enabled":true`))
		w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
		actor := w.createTokenActor("000000000001", model.Grant{Kind: model.TokenBreakGlass, Owner: "bea"})
		command, err := fsm.EncodeCommand(fsm.SetEnabled{Scope: dev, Key: "f"})
		require.NoError(t, err)
		w.whileStopped(func() {
			require.NoError(t, w.apply(&fsm.Proposal{RequestID: "emergency", Actor: actor, Comment: "errors", Command: command}).Err)
		})
		w.mustApply(fsm.TransitionChange{Scope: dev, ID: w.devEnvironment().Changes()[0].ID, Action: fsm.ChangeActionApprove})
		w.advanceTime(2 * time.Second)
		assert.Equal(t, "critical", c.newestNotification(t, "review.opened").Severity, "on-call's receiver omits the severity info")
		assert.Contains(t, c.newestNotification(t, "review.approved").Summary, "Everyone gets `off`")
	})
}

func TestNotifier_DoesNotExamineOversizedRequest_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("a change request above 8 MiB")
	}
	withSubscriber(t, func(w *world, c *subscriber) {
		segment := &evaluator.Segment{Key: "vip", Include: make([]string, 8<<20/evaluator.MaxMemberBytes)}
		for i := range segment.Include {
			segment.Include[i] = fmt.Sprintf("%0*d", evaluator.MaxMemberBytes, i)
		}
		parts, err := fsm.Parts(
			fsm.OpenChange{Scope: dev, Title: "Import", Commands: []fsm.Command{fsm.PutSegment{Scope: dev, Segment: segment}}}, "import")
		require.NoError(t, err)
		for _, part := range parts {
			command, err := fsm.DecodeCommand(part)
			require.NoError(t, err)
			w.mustApply(command)
		}
		w.advanceTime(2 * time.Second)
		opened := c.newestNotification(t, "change.opened")
		require.Equal(t, []string{"Import", "The effect is partial: the flags were not examined."}, []string{opened.Title, opened.Summary})
		require.Empty(t, opened.Diff)
	})
}

func TestNotifier_SegmentLacksTagsOfFlagWithSameKey(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.mustApply(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "ours"}})
		w.mustApply(putBooleanCommand(t, "ours", `,"tags":["web"]`))
		w.advanceTime(2 * time.Second)
		c.subscribeTo(func(e *notify.Event) bool { return !slices.Contains(e.Tags(), "web") })
		w.mustApply(fsm.OpenChange{Scope: dev, Title: "Pilot", Commands: []fsm.Command{
			fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "ours", Include: []string{"user-1"}}},
			putBooleanCommand(t, "ours", `,"tags":["web"],"enabled":true`),
		}})
		w.advanceTime(2 * time.Second)
		diff := c.newestNotification(t, "change.opened").Diff
		require.Len(t, diff, 1)
		require.Contains(t, diff[0], "segment ours")
	})
}
