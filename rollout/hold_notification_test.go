package rollout_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestHoldNotification_ClaimsNoEffectThatNeedsTheResume(t *testing.T) {
	const raise = "50 % of all users get `on` (before: 25 %)."
	for name, c := range map[string]struct{ script, noun, held, stillHeld string }{
		"a request of a disabled flag": {script: "set 25; request 50 60; disable", noun: "change"},
		"a ramp after a cut":           {script: "ramp 25 -1 80 60; set 5", noun: "schedule"},
		"a request of a killed flag": {"set 25; request 50 60; kill", "change",
			"Flag `f`: From 1 January, 01:00:02 UTC, if the kill has ended and the request is resumed: " + raise,
			"Flag `f`: When the kill ends, if the request is resumed: " + raise},
	} {
		t.Run(name, func(t *testing.T) {
			withSubscriber(t, func(w *world, s *subscriber) {
				tr := transcript{w, time.Now()}
				w.createFlagServingOff("f")
				tr.run(c.script + "; held 1; wait 61")
				require.Equal(t, c.held, s.newestNotification(t, c.noun+".held").Summary)
				require.Equal(t, c.stillHeld, s.newestNotification(t, c.noun+".still_held").Summary)
			})
		})
	}
}

func TestHoldNotification_NamesTheAuthorOfASchedule(t *testing.T) {
	for verb, arguments := range map[string][]int{"once": {50, 60}, "ramp": {25, 1, 80, 60}} {
		t.Run(verb, func(t *testing.T) {
			withSubscriber(t, func(w *world, s *subscriber) {
				tr := transcript{w, time.Now()}
				w.createFlagServingOff("f")
				tr.run("require-approval")
				w.mustApply(fsm.OpenChange{Scope: dev, Title: "plan", Commands: []fsm.Command{tr.command(verb, arguments)}})
				w.approveAsBob(w.onlyChange().ID)
				apply := fsm.TransitionChange{Scope: dev, ID: w.onlyChange().ID, Action: fsm.ChangeActionApply}
				_, err := w.tryApplyAs(model.Actor{Kind: "user", ID: "bob"}, apply, nil)
				require.NoError(t, err)
				tr.run("wait 5; kill; held 1; wait 61")
				for _, kind := range []string{"schedule.held", "schedule.still_held"} {
					require.Regexp(t, `^schedule \S+ by ann: `, s.newestNotification(t, kind).Changes[0].Reason)
				}
			})
		})
	}
}
