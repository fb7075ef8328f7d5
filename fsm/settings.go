package fsm

import (
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// SettingsHash identifies the environment's explicit policy and the definition of its error budget. Neither advances the environment's
// revision, so conditional writes compare this hash instead. It is empty while the cluster version does not support that.
func (s *State) SettingsHash(e *Environment) string {
	if s.version < stateversion.SettingsHash {
		return ""
	}
	budget, _, _ := e.Budget()
	return digestOf(mustEncode(struct {
		Policy model.Policy  `json:"policy"`
		Budget *model.Budget `json:"budget"`
	}{e.Policy(), budget})).Hex()
}

// checkSettingsHash rejects a command if the settings no longer have the expected hash. An empty hash is unconditional.
func (d *draft) checkSettingsHash(c Command, expected string) error {
	if expected == "" || expected == d.state.SettingsHash(d.env) {
		return nil
	}
	return withDetail(forCommand(c, &model.Error{Kind: model.KindConflict}),
		"the policy or error budget was changed meanwhile; read it again and repeat the change")
}
