package rollout_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
)

// A day has 1,440 minutes, so a plan for minute 3,000 is announced at minutes 1,560 and 3,000.
func TestNotReady_IsAnnouncedBeforeAndAtTheTime(t *testing.T) {
	const twice = "wait 1550; events 0 change.not-ready; wait 1570; events 1 change.not-ready; elect; wait 2990; " +
		"events 1 change.not-ready; wait 3001; events 2 change.not-ready; elect; wait 4000; events 2 change.not-ready; serves 0"
	runTranscripts(t, map[string]string{
		"an unapproved request":  "require-approval; request 50 3000; " + twice,
		"a frozen request":       "request 50 3000; freeze; " + twice + "; unfreeze; wait 4001; serves 50",
		"a conflicting request":  "request 50 3000; set 20; wait 1570; events 1 change.not-ready; wait 3001; events 1 change.fail",
		"a frozen schedule":      "once 50 3000; freeze; wait 1570; events 1 schedule.not-ready; wait 3100; events 2 schedule.not-ready",
		"a late freeze":          "once 50 3000; wait 2000; freeze; wait 2002; events 1 schedule.not-ready",
		"a request for today":    "require-approval; request 50 60; wait 50; events 0 change.not-ready; wait 61; events 1 change.not-ready",
		"not a plan that runs":   "request 50 60; once 80 3000; wait 3001; serves 80; events 0 change.not-ready; events 0 schedule.not-ready",
		"not a held request too": "request 50 3000; kill; wait 3001; events 2 change.remind; events 0 change.not-ready",
	})
}

func TestFreeze_DelaysPlansThatAreMadeDuringIt(t *testing.T) {
	runTranscripts(t, map[string]string{
		"a schedule":       "freeze; once 50 60; wait 90; serves 0; unfreeze; wait 91; serves 50",
		"a ramp":           "freeze; ramp 50 60; wait 90; serves 0; unfreeze; wait 91; serves 50",
		"a postponed ramp": "ramp 25 -1 80 60; freeze; ramp 25 -1 80 120; wait 90; unfreeze; wait 91; serves 25; wait 121; serves 80",
	})
}

func TestFreeze_RejectsRampThatRaisesNow(t *testing.T) {
	withTranscript(t, func(s transcript) {
		s.run("ramp 25 -1 80 60; freeze")
		_, err := s.tryApply(s.command("ramp", []int{50, -1}))
		require.ErrorContains(t, err, "frozen")
	})
}

func runTranscripts(t *testing.T, scripts map[string]string) {
	for name, script := range scripts {
		t.Run(name, func(t *testing.T) {
			withTranscript(t, func(s transcript) {
				s.run(script)
				s.requireSameStateElsewhere()
			})
		})
	}
}

func TestNotReady_NotifiesWithTheReasonAndTheAuthor(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.approveLaunch(time.Now().Add(time.Hour))
		w.mustApply(fsm.Freeze{Scope: dev, Reason: "incident"})
		w.advanceTime(time.Hour + time.Minute)
		got := c.newestNotification(t, "change.not_ready")
		require.Equal(t, "warning", got.Severity)
		require.Regexp(t, `^it was due at .*, but it waits for the end of the freeze .*; planned by ann$`, got.Changes[0].Reason)
	})
}
