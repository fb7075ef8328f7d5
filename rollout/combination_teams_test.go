package rollout_test

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file adds team approval to the combination test.

// teamOf holds the owner of each flag and segment. The segment beta belongs to no team that has a flag.
var teamOf = map[string]string{
	"payments": "pay", "checkout": "pay", "search": "find", "banner": "web", "theme": "web", "beta": "crm", "payers": "pay",
}

var teams = []string{"pay", "find", "web", "crm"}

// enableTeamApproval turns the policy on, and creates an approver for each team.
func (o *operator) enableTeamApproval() {
	o.approvers = map[string]model.Actor{}
	for i, team := range teams {
		id := fmt.Sprintf("%012d", i+1)
		o.mustApply(fsm.CreateToken{ID: id, Digest: model.RecordHash([]byte(team)),
			Grant: model.Grant{
				Tenant: dev.Tenant, Kind: model.TokenAdmin, Owner: team, Role: model.RoleApprover, Scope: model.Selector{"owner:" + team},
			}})
		token, _ := o.store.State().Token(id)
		o.approvers[team] = token.Actor("", "")
	}
	o.mustApply(o.policyCommand(0))
}

// approveAsTeams lets most teams approve a request, if the sequence has team approval.
func (o *operator) approveAsTeams(c *fsm.Change) {
	for _, team := range teams {
		if approver, ok := o.approvers[team]; ok && o.chance(75) {
			o.actor = &approver
			o.send(fsm.TransitionChange{Scope: dev, ID: c.ID, Action: fsm.ChangeActionApprove}, nil,
				"change approve %s --as %s", changeName(c), team)
			o.actor = nil
		}
	}
}

// isTeamEdit reports whether team approval applies to the entry. The controller only continues what was started or scheduled earlier.
func (f *frame) isTeamEdit() bool {
	switch c := f.command.(type) {
	case fsm.Kill:
		return false
	case fsm.TransitionRollout:
		return c.Action == model.RolloutActionRetry
	case fsm.TransitionExperiment:
		return c.Action == model.ExperimentStart || c.Action == model.ExperimentShip
	case fsm.TransitionChange:
		return c.Action != fsm.ChangeActionRollback
	}
	return !f.automatic
}

// withWritesOf returns the configuration with the definitions and overrides that a team's objects, and new objects, have in a later one.
func (c configuration) withWritesOf(team string, later configuration) configuration {
	var objects []string
	overrides := maps.Clone(c.overrides)
	for kind, keys := range map[string][]string{"flag/": flagKeys[:], "segment/": segmentKeys[:]} {
		for _, key := range keys {
			if teamOf[key] == team || c.definitions[kind+key] == "" {
				objects, overrides[key] = append(objects, kind+key), later.overrides[key]
			}
		}
	}
	return configuration{c.withDefinitions(later, objects...).definitions, overrides}
}

// checkTeamApproval compares what a flag serves after an edit with what it would serve if only the objects of its own team had been
// written.
func checkTeamApproval(tr *trace) error {
	for before, f := range tr.entries {
		if on := before.env.Policy().TeamApproval; on == nil || !*on || f.served == before.served || !f.isTeamEdit() {
			continue
		}
		for i, flag := range flagKeys {
			team := teamOf[flag]
			if before.definitions["flag/"+flag] == "" || f.served[i] == before.served[i] ||
				f.served[i] == before.withWritesOf(team, f.configuration).evaluateAll()[i] {
				continue
			}
			isByTeam := func(a fsm.ChangeApproval) bool { return a.By.Owner == team }
			if c := f.appliedChange(); c == nil || !slices.ContainsFunc(c.Approvals, isByTeam) {
				return fmt.Errorf("revision %d changed %s without the approval of %s: %s", f.revision,
					flag, team, before.served.changesTo(f.served))
			}
		}
	}
	return nil
}
