package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestUndoneWrite_FindsTheEditThatAPromotionUndoes(t *testing.T) {
	describe := func(scope model.Scope, text string) fsm.Command {
		return fsm.PutFlag{Scope: scope, Flag: decodeFlag(t, flagServingOn("a", `,"description":"`+text+`"`))}
	}
	disable := fsm.SetEnabled{Scope: staging, Key: "a"}
	for name, c := range map[string]struct {
		writes []fsm.Command
		last   string
		undoes bool
	}{
		"source edited":                 {[]fsm.Command{describe(dev, "x")}, "dev", false},
		"target edited":                 {[]fsm.Command{disable}, "staging", true},
		"target deleted":                {[]fsm.Command{fsm.DeleteFlag{Scope: staging, Key: "a"}}, "staging", true},
		"source edited another field":   {[]fsm.Command{disable, describe(dev, "x")}, "dev", true},
		"source edited the same field":  {[]fsm.Command{describe(staging, "x"), describe(dev, "y")}, "dev", false},
		"target edited the same field":  {[]fsm.Command{describe(dev, "y"), describe(staging, "x")}, "staging", true},
		"both made the target's change": {[]fsm.Command{describe(dev, "x"), fsm.SetEnabled{Scope: dev, Key: "a"}, disable}, "staging", false},
	} {
		n := newNode(t)
		n.putFlags(flagServingOn("a", ""))
		n.putFlagsIn(staging, flagServingOn("a", ""))
		for _, write := range c.writes {
			n.mustApply(write)
		}
		last := fsm.LastWrite(n.devEnv(), n.envAt(staging), fsm.ItemFlag, "a")
		undone := fsm.UndoneWrite(n.devEnv(), n.envAt(staging), fsm.ItemFlag, "a")
		require.Equal(t, c.last, last.Environment, name)
		require.Equal(t, c.undoes, undone != nil, name)
	}
}

func TestUndoneWrite_DistinguishesCreationFromRollback(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("a"), flagServingOn("a", ""))
	n.putFlagsIn(staging, flagServingOff("a"))
	undone := fsm.UndoneWrite(n.devEnv(), n.envAt(staging), fsm.ItemFlag, "a")
	require.Nil(t, undone)

	id := n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionFull))
	n.mustApply(changeTransition(staging, id, fsm.ChangeActionRollback))
	undone = fsm.UndoneWrite(n.devEnv(), n.envAt(staging), fsm.ItemFlag, "a")
	require.True(t, undone.IsRollback)
}

func TestLastWrite_NamesTheAuthorOfARequest(t *testing.T) {
	n := newNode(t)
	id := n.openChangeAsUser("pat", dev, changeRequestCommand(putFlagCommand(t, flagServingOff("a"))))
	n.mustApplyAsUser("olga", changeTransition(dev, id, fsm.ChangeActionApply))
	last := fsm.LastWrite(n.devEnv(), n.envAt(staging), fsm.ItemFlag, "a")
	require.Equal(t, "pat", last.Actor.ID)
}
