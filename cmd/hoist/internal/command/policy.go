package command

import (
	"cmp"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// PolicyGap is a way in which one editor can change what an environment serves, although its policy suggests otherwise.
type PolicyGap struct{ Problem, Fix string }

func PolicyGaps(e *hoistv1.Environment) (gaps []PolicyGap) {
	p, key := e.GetPolicy(), e.GetKey()
	fix := "hoist env policy -e " + key
	direct := cmp.Or(p.GetRollouts(), model.RolloutsDirect) == model.RolloutsDirect
	if !p.GetProtected() && !direct {
		gaps = append(gaps, PolicyGap{
			"rollouts in " + key + " need a change request, but one editor can still edit its flags directly", fix + " --protected",
		})
	}
	if (p.GetProtected() || !direct) && p.GetRequiredApprovals() == 0 {
		gaps = append(gaps, PolicyGap{key + " requires no approvals: authors can apply their own change requests", fix + " --approvals 1"})
	}
	return gaps
}
