package clustercmd

import (
	"cmp"
	"fmt"
	"time"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// maxDoctorTokens is how many expiring tokens get a finding of their own.
const maxDoctorTokens = 10

// expiryConsequences states what the expiry of a token ends.
var expiryConsequences = map[model.TokenKind]string{
	model.TokenTrigger:    "its alerts are rejected",
	model.TokenEdge:       "its edges serve old flags, and get no kills",
	model.TokenServer:     "its applications serve old flags, and get no kills",
	model.TokenAdmin:      "its owner cannot use it, even to create a successor",
	model.TokenBreakGlass: "it cannot kill flags",
}

// checkTokenExpiry reports the tokens that are due for renewal. An expired token is no problem, because it may no longer be in use.
func (d *diagnosis) checkTokenExpiry(s *hoistv1.ClusterStatusResponse, now time.Time) {
	tokens := s.GetExpiringTokens()
	for _, t := range tokens[:min(len(tokens), maxDoctorTokens)] {
		kind, end := model.TokenKind(t.GetKind()), time.UnixMilli(t.GetExpiresMs()).UTC()
		format := "the %s token %s expires at %s; from then on, %s"
		if !end.After(now) {
			format = "the %s token %s expired at %s, so %s"
		}
		fix := fmt.Sprintf("create and deploy a token with the same name and permissions, as in hoist token show %s --tenant %s; "+
			"if it is not needed: hoist token revoke %[1]s --tenant %[2]s", t.GetId(), t.GetTenant())
		d.add(cluster.SeverityWarning, fix, format,
			kind.DisplayName(), cmp.Or(t.GetName(), t.GetId()), end.Format(time.RFC3339), expiryConsequences[kind])
	}
	if len(tokens) > maxDoctorTokens {
		d.add(cluster.SeverityWarning, "hoist doctor names them when those above are renewed; hoist token list --all has every expiry",
			"more tokens expire soon or have expired: at least %d", len(tokens)-maxDoctorTokens)
	}
}
