package fsm_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func (n *node) recordUse(c fsm.RecordUse) {
	n.t.Helper()
	c.Scope = dev
	require.NoError(n.t, n.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: n.encode(c)}).Err)
}

// neverEnabledFlag returns a flag that was never enabled.
func neverEnabledFlag(key string) string {
	return strings.Replace(flagServingOn(key, ""), `"enabled":true,`, "", 1)
}

// A flag is stale if it has expired, or has been at 100 % or unevaluated for the given days.
func TestStaleFlags_ListsFlagsWithReasons(t *testing.T) {
	n := newNode(t)
	const day = 24 * 3_600_000
	n.putFlags(flagServingOn("everybody", `,"owner":"team"`), flagServingOn("expired",
		`,"temporary":true,"expires":"2001-01-01","owner":"team"`), neverEnabledFlag("forgotten"), neverEnabledFlag("used"))
	stale := func(days int) map[string]string {
		out := map[string]string{}
		for _, s := range n.devEnv().Stale(n.store.State().Now(), days) {
			out[s.Flag.Key] = strings.Join(s.Reasons, "; ")
		}
		return out
	}
	n.now += 40 * day
	n.recordUse(fsm.RecordUse{Flags: []string{"everybody", "used", "none"}})
	found := stale(30)
	require.Contains(t, found["everybody"], "serves on to all users")
	require.Contains(t, found["expired"], "expired on 2001-01-01")
	require.Contains(t, found["forgotten"], "never evaluated")
	require.NotContains(t, found, "used")
	require.NotContains(t, stale(60), "everybody", "not for as long")

	n.recordUse(fsm.RecordUse{Whole: true})
	require.NotContains(t, stale(30), "forgotten", "a client reads the whole environment")

	loaded := fsm.NewStore()
	require.NoError(t, loaded.Load(bytes.NewReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), loaded.State())
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "used"})
	_, ok := n.devEnv().Used("used")
	require.False(t, ok)
	revision := n.devEnv().Revision()
	n.recordUse(fsm.RecordUse{Flags: []string{"everybody"}, Whole: true})
	require.Equal(t, revision, n.devEnv().Revision(), "once a day is enough")
	n.requireRejected(model.KindDenied, fsm.RecordUse{Scope: dev, Flags: []string{"everybody"}})
}
