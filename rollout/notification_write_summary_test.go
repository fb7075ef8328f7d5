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
