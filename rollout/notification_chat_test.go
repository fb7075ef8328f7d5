package rollout_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
)

func TestTargets_ChatGetsCountsInsteadOfKeys(t *testing.T) {
	withTargets(t, func(w *world, b *fakeTargetReceiver) {
		w.addSlackTargetWithBehavior("default/chat", "ok", fsm.NotificationSettings{})
		stored := &fsm.Encrypted{KeyID: "k", Data: "ok"}
		w.mustApply(fsm.PutNotificationTarget{
			Tenant: dev.Tenant, Key: "ci", Create: true, Settings: &fsm.NotificationSettings{Format: "json"}, URL: stored, Secret: stored,
		})
		rules := func(clauses ...string) fsm.Command {
			list := ""
			for i, clause := range clauses {
				list += fmt.Sprintf(`,{"id":"r%d","if":[%s],"then":{"variant":%q}}`, i, clause, []string{"off", "on"}[i%2])
			}
			return putBooleanCommand(t, "f", `,"enabled":true,"rules":[`+list[1:]+`]`)
		}
		segment := func(by string, keys ...string) fsm.Command {
			return fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "vip", By: by, Include: keys}}
		}
		const inSegment = `{"operator":"segment","values":["vip"]}`
		const isAnn = `{"attribute":"targetingKey","operator":"in","values":["ann@customer"]}`
		for _, step := range []struct {
			write fsm.Command
			count string
		}{
			{rules(isAnn), "1 listed user gets `off`"},
			{rules(`{"attribute":"targetingKey","operator":"in","values":["ann@customer","bob@customer"],"negate":true}`), "2 keys"},
			{rules(`{"operator":"any","clauses":[` + isAnn + `,{"attribute":"plan","operator":"in","values":["pro"]}]}`), "1 key"},
			{segment("", "ann@customer"), "included +1 −0"},
			{rules(inSegment), "1 key"},
			{fsm.EditMembers{Scope: dev, Key: "vip", Add: []string{"bob@customer", "cy@customer"}}, "2 listed users get `off`"},
			{segment("email", "dee@customer"), "included +1 −3"},
			{segment("email", "dee@customer", "eve@customer"), "whose `email` is"},
		} {
			w.mustApply(step.write)
			w.advanceTime(3 * time.Second)
			chat, signed := b.takeNotifications("default/chat"), b.takeNotifications("default/ci")
			require.Contains(t, string(signed[len(signed)-1].Data), "@customer")
			require.Contains(t, string(chat[len(chat)-1].Data), step.count)
			require.NotContains(t, string(chat[len(chat)-1].Data), "@customer")
		}
	})
}
