package service_test

import (
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// slowLedger takes a second to verify and counts concurrent verifications.
type slowLedger struct {
	memoryLedger
	running, maxRunning atomic.Int32
}

func (l *slowLedger) Verify() (model.AuditReport, error) {
	if now := l.running.Add(1); now > l.maxRunning.Load() {
		l.maxRunning.Store(now)
	}
	defer l.running.Add(-1)
	time.Sleep(time.Second) // virtual time that stands for the work
	return l.memoryLedger.Verify()
}

// Any viewer can request a verification, which reads the whole audit log.
func TestAuditVerify_RunsOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ledger := &slowLedger{}
		web, _, stop := apitest.StartInMemoryServer(t, apitest.NewNode(t), func(c *transport.Config) { c.Ledger = ledger })
		defer stop()
		var all sync.WaitGroup
		for range 5 {
			all.Go(func() {
				r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/api/v1/config/audit/verify", nil)
				if !assert.NoError(t, err) {
					return
				}
				res, err := web.Do(r)
				if assert.NoError(t, err) {
					assert.Equal(t, http.StatusOK, res.StatusCode)
					assert.NoError(t, res.Body.Close())
				}
			})
		}
		all.Wait()
		require.Equal(t, int32(1), ledger.maxRunning.Load())
	})
}
