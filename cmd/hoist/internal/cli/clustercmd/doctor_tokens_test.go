package clustercmd

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestDoctor_WarnsBeforeAndAfterTokenExpiry(t *testing.T) {
	end := time.Date(2030, 3, 1, 0, 0, 0, 0, time.UTC)
	token := &hoistv1.ExpiringToken{Id: "4Jk2mPq8sTvX", Tenant: "default", Kind: "edg", ExpiresMs: end.UnixMilli()}
	for now, want := range map[time.Time]string{
		end.Add(-time.Hour): "the edge token 4Jk2mPq8sTvX expires at 2030-03-01T00:00:00Z; from then on, its edges serve old flags",
		end:                 "the edge token 4Jk2mPq8sTvX expired at 2030-03-01T00:00:00Z, so its edges serve old flags",
	} {
		var d diagnosis
		d.checkTokenExpiry(&hoistv1.ClusterStatusResponse{ExpiringTokens: slices.Repeat([]*hoistv1.ExpiringToken{token}, 12)}, now)
		require.Len(t, d.findings, maxDoctorTokens+1)
		require.Contains(t, d.findings[0].What, want)
		require.Contains(t, d.findings[maxDoctorTokens].What, "at least 2")
	}
}
