package effect

import (
	"fmt"
	"testing"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// BenchmarkDescribe_OneWrite describes the write of one flag among 10,000, while 32 later writes have already been applied.
func BenchmarkDescribe_OneWrite(b *testing.B) {
	n, batch := newNode(b), fsm.Batch{Scope: dev}
	for i := range 10_000 {
		batch.Commands = append(batch.Commands, putBooleanCommand(fmt.Sprint("flag-", i), rulesField(proPlanRule)+enabledServingOff))
	}
	n.mustApply(batch)
	revision := n.store.State().Index() + 1
	for i := range 33 {
		n.mustApply(fsm.SetEnabled{Scope: dev, Key: fmt.Sprint("flag-", i)})
	}
	env := n.devEnv()
	for b.Loop() {
		if e := Describe(env.EffectAt(revision).Of(model.ObjectFlag, "flag-0"), Options{}); e.Count != 1 {
			b.Fatal(e.Summary)
		}
	}
}
