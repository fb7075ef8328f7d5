package rollout_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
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
			c.subscribeTo(func(e *rollout.Event) bool { return e.Type == kind })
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
		const launch = "Before: `off` for everyone. After: `on` for everyone."
		opened := c.newestNotification(t, "change.opened")
		require.Equal(t, "Flag `f`: "+launch, opened.Summary)
		require.Equal(t, []string{"flag f: enabled false → true"}, opened.Diff)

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
			_, err := w.tryApplyAs(
				model.Actor{Kind: "user", ID: name},
				fsm.TransitionChange{Scope: dev, ID: id, Move: fsm.ChangeActionApprove},
				nil,
			)
			require.NoError(t, err)
			w.advanceTime(2 * time.Second)
		}
		approveAs("bob")
		require.Equal(
			t,
			"It needs 1 more approval. To approve it: hoist change approve "+id,
			c.newestNotification(t, "change.approval_added").Next,
		)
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
		w.mustApply(fsm.TransitionChange{Scope: dev, ID: id, Move: fsm.ChangeActionValidate})
		w.mustApply(fsm.TransitionChange{Scope: dev, ID: id, Move: fsm.ChangeActionApply})
		w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
		const tokenID = "000000000001"
		w.mustApply(fsm.CreateToken{ID: tokenID, Digest: model.RecordHash([]byte("ed")),
			Grant: model.Grant{Tenant: dev.Tenant, Kind: model.TokenAdmin, Owner: "ed", Role: model.RoleEditor}})
		token, _ := w.store.State().Token(tokenID)
		_, err := w.tryApplyAs(token.Actor("", ""), fsm.TransitionChange{Scope: dev, ID: id, Move: fsm.ChangeActionRollback}, nil)
		require.NoError(t, err)
		w.advanceTime(2 * time.Second)
		requested := c.newestNotification(t, "promotion.rollback_requested")
		require.Contains(t, requested.Summary, "After: `off` for everyone.")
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
		c.subscribeTo(func(e *rollout.Event) bool { return strings.Join(e.Tags(), "") == "web" })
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
		for _, got := range []notificationData{byOwner, c.newestNotification(t, "flag.changed")} {
			require.Contains(t, got.Summary, "`ann`")
			require.NotContains(t, got.Summary, "theirs")
			require.Equal(t, []string{"flag ours: name (none) → Ours"}, got.Diff)
		}
	})
}
