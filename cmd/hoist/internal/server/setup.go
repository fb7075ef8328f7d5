package server

import (
	"runtime/debug"
	"strings"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/backup"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/limit"
)

// productionSetup holds the parts of a server's configuration that the production checklist covers.
type productionSetup struct {
	backups              []*backup.Scheduler
	integrations         *integrations
	drainTime, retention time.Duration
	signInWarning        string
}

// report returns the setup for "hoist doctor".
func (s productionSetup) report(state *fsm.State, memory *limit.Memory) *hoistv1.ServerSetup {
	setup := &hoistv1.ServerSetup{
		DrainTimeMs: s.drainTime.Milliseconds(), ArchiveRetentionMs: s.retention.Milliseconds(),
		Webhooks: s.integrations.current.Load().receivers.Names(), SignInWarning: s.signInWarning,
		WorkloadsDifference: describeBindingsDifference(s.integrations.workloads.Load(), state),
		BlockedTemplates:    s.integrations.describeBlocked(state),
	}
	if err := s.integrations.reloadError.Load(); err != nil {
		setup.ReloadError = strings.ToValidUTF8((*err).Error(), "?")
	}
	if memory.Limited() {
		setup.MemoryLimit, setup.MemoryBudget = debug.SetMemoryLimit(-1), memory.Budget()
	}
	for _, b := range s.backups {
		setup.Backups = append(setup.Backups, b.Status(time.Now()))
	}
	return setup
}

// developmentSetup is the report of "hoist dev".
func developmentSetup(*fsm.State, *limit.Memory) *hoistv1.ServerSetup {
	return &hoistv1.ServerSetup{Development: true}
}
