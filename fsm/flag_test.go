package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestPutCommands_RequireDefinition(t *testing.T) {
	state := nodeAtOldestVersion(t).store.State()
	for want, c := range map[string]fsm.Command{"a flag": fsm.PutFlag{Scope: dev}, "a segment": fsm.PutSegment{Scope: dev}} {
		assert.ErrorContains(t, fsm.Check(c), want+" is required")
		assert.NoError(t, state.CheckSupported(c))
		_, err := fsm.EncodeCommand(c)
		assert.ErrorContains(t, err, "without "+want)
	}
}

func TestPutFlag_OmittedKindMeansFlag(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("c", ""), flagServingOn("c", `,"kind":"flag"`), flagServingOn("c", ""))
	e := n.requireRejected(model.KindInvalid, putFlagCommand(t, configCWithTypeAndValue("boolean", "true", "")))
	assert.ErrorContains(t, e, "the kind is flag and never changes")
}

func TestHistory_KeepsAtMost4MiBOfVersions(t *testing.T) {
	n, s := newNode(t), &evaluator.Segment{Key: "s"}
	for i := range 2000 {
		s.Exclude = append(s.Exclude, fmt.Sprintf("%0120d", i))
	}
	for i := range 19 {
		s.Name = fmt.Sprintf("%02d", i)
		n.mustApply(fsm.PutSegment{Scope: dev, Segment: s})
	}
	assert.Len(t, n.devEnv().History(model.ObjectSegment, "s"), 4<<20/len(s.Canonical()))
}
