package effect

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm"
)

func TestTakesFeatureAway_ReportsUsersWhoGetOffVariant(t *testing.T) {
	const half = "on=50 off=50"
	disable := fsm.SetEnabled{Scope: dev, Key: "f"}
	for name, c := range map[string]struct {
		before    fsm.Command
		requested []fsm.Command
		later     []fsm.Command // written after the approval
		want      bool
	}{
		"a launch":                          {putF("off"), []fsm.Command{putF("on")}, nil, false},
		"another variant":                   {putF("on"), []fsm.Command{putF("blue")}, nil, false},
		"a lower percentage":                {putF(half), []fsm.Command{putF("on=25 off=75")}, nil, true},
		"another salt":                      {putF(half), []fsm.Command{putF(half + " salt=x")}, nil, true},
		"another salt without off":          {putF("on=50 blue=50"), []fsm.Command{putF("on=50 blue=50 salt=x")}, nil, false},
		"a disable before the launch":       {putF("off"), []fsm.Command{disable}, nil, true},
		"a disable beside another's launch": {putF("off"), []fsm.Command{disable, putAPI("on")}, nil, true},
		"a lower percentage that a later rule hides": {putF(half), []fsm.Command{putF("on=25 off=75")},
			[]fsm.Command{putF(half, ruleJSON("all", "off"))}, true},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustApply(putAPI("off"), c.before)
			id := n.mustScheduleRequest(march, c.requested...)
			n.mustApply(c.later...)
			request, _ := n.devEnv().Change(id)
			assert.Equal(t, c.want, TakesFeatureAway(n.store.State(), n.devEnv(), request))
		})
	}
}
