package clustercmd

import (
	"fmt"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/internal/admission/quota"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// checkStateSize reports the size of the state beside its quota.
func (d *diagnosis) checkStateSize(s *hoistv1.StateSize) {
	size := "the state has " + quota.FormatSize(s.GetBytes())
	if s.GetQuota() == 0 {
		d.add(cluster.SeverityOK, "", "%s, and no quota", size)
		return
	}
	size += fmt.Sprintf(", %d %% of its quota of %s", 100*s.GetBytes()/s.GetQuota(), quota.FormatSize(s.GetQuota()))
	switch {
	case s.GetBytes() > s.GetQuota():
		d.add(cluster.SeverityProblem, s.GetRemedy(), "%s on %s: writes that grow it are rejected, and servers may run out of memory",
			size, s.GetQuotaServer())
	case s.GetRemedy() != "":
		d.add(cluster.SeverityWarning, s.GetRemedy(), "%s on %s: writes that would exceed it are rejected", size, s.GetQuotaServer())
	default:
		d.add(cluster.SeverityOK, "", "%s", size)
	}
}
