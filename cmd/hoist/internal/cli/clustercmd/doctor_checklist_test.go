package clustercmd

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestDoctor_ChecksProductionChecklist(t *testing.T) {
	type setup = hoistv1.ServerSetup
	hour := time.Hour.Milliseconds()
	complete := func() *setup {
		return &setup{MemoryLimit: 1 << 30, DrainTimeMs: 1, ArchiveRetentionMs: 1, Webhooks: []string{"pager"},
			Backups: []*hoistv1.ScheduledBackups{{Setting: "backup_s3", IntervalMs: 24 * hour, NewestAgeMs: &hour}}}
	}
	inDataDir := func(failure string) []*hoistv1.ScheduledBackups {
		return []*hoistv1.ScheduledBackups{{Setting: "data_dir", IntervalMs: 24 * hour, Error: failure}}
	}
	for name, c := range map[string]struct {
		edit    func(a, b *setup)
		warning string
	}{
		"complete":               {func(_, _ *setup) {}, ""},
		"development":            {func(a, b *setup) { a.Reset(); b.Reset(); a.Development, b.Development = true, true }, ""},
		"backups on one server":  {func(a, _ *setup) { a.Backups = nil }, ""},
		"no backups":             {func(a, b *setup) { a.Backups, b.Backups = nil, nil }, "no scheduled backups on a, b"},
		"default backups":        {func(a, b *setup) { a.Backups, b.Backups = inDataDir(""), inDataDir("") }, ""},
		"default on one server":  {func(a, _ *setup) { a.Backups = inDataDir("") }, ""},
		"no space for backups":   {func(a, _ *setup) { a.Backups = inDataDir("full") }, "a to data_dir fail, and there is none yet: full"},
		"no backup yet":          {func(a, _ *setup) { a.Backups[0].NewestAgeMs = nil }, ""},
		"failing backups":        {func(a, _ *setup) { a.Backups[0].Error = "denied" }, "fail, and the newest is 1h old: denied"},
		"old backup":             {func(a, _ *setup) { a.Backups[0].NewestAgeMs = new(48 * hour) }, "overdue: the newest is 48h old"},
		"incomplete backup":      {func(a, _ *setup) { a.Backups[0].Incomplete = true }, "lacks audit events"},
		"no memory limit":        {func(a, _ *setup) { a.MemoryLimit = 0 }, "no memory limit on a:"},
		"unequal memory":         {func(_, b *setup) { b.MemoryLimit /= 2 }, "a lower memory limit on b "},
		"no drain time":          {func(a, b *setup) { a.DrainTimeMs, b.DrainTimeMs = 0, 0 }, "drain_time is 0 on a, b"},
		"no retention":           {func(a, _ *setup) { a.ArchiveRetentionMs, a.ArchiveBytes = 0, 2<<30 }, "no archive_retention on a:"},
		"small archives":         {func(a, _ *setup) { a.ArchiveRetentionMs, a.ArchiveBytes = 0, 1<<30 }, ""},
		"retained archives":      {func(a, _ *setup) { a.ArchiveBytes = 2 << 30 }, ""},
		"unequal webhooks_files": {func(_, b *setup) { b.Webhooks = nil }, "the webhooks_file of b lacks"},
		"open sign-in":           {func(a, b *setup) { a.SignInWarning, b.SignInWarning = "open", "open" }, "sign-in on a, b: open"},
		"no receiver":            {func(a, b *setup) { a.Webhooks, b.Webhooks = nil, nil }, "no notification target"},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := complete(), complete()
			c.edit(a, b)
			servers := serverStatuses{{NodeName: "a", Setup: a}, {NodeName: "b", Setup: b}, {NodeName: "earlier release"}}.inProduction()
			d := &diagnosis{}
			d.checkSetup(servers)
			d.checkReceivers(servers, &hoistv1.NotificationHealthResponse{})
			found := slices.DeleteFunc(d.findings, func(f cluster.Finding) bool { return f.Severity == cluster.SeverityOK })
			if c.warning == "" {
				require.Empty(t, found)
				return
			}
			require.Len(t, found, 1)
			require.Equal(t, cluster.SeverityWarning, found[0].Severity, "the exit code stays 0")
			require.Contains(t, found[0].What, c.warning)
		})
	}
}

func TestDoctor_ReportsRestoreForOneDay(t *testing.T) {
	now := time.Now()
	for at, findings := range map[int64]int{0: 0, now.Add(-time.Hour).UnixMilli(): 1, now.Add(-25 * time.Hour).UnixMilli(): 0} {
		d := &diagnosis{}
		d.checkRecentRestore(&hoistv1.ClusterStatusResponse{RestoredAtMs: at}, now)
		require.Len(t, d.findings, findings)
	}
}

func TestCheckLoadedFiles_NamesServerWithDifferingFile(t *testing.T) {
	var d diagnosis
	d.checkLoadedFiles(serverStatuses{
		{NodeName: "a", Setup: &hoistv1.ServerSetup{}},
		{NodeName: "b", Setup: &hoistv1.ServerSetup{WorkloadsDifference: "deploy is only in the file"}},
	})
	require.Len(t, d.findings, 1)
	require.Equal(t, "the workloads_file of b differs from the cluster's bindings: deploy is only in the file", d.findings[0].What)
}

func TestDoctor_ReportsSharedNameOnce(t *testing.T) {
	d := &diagnosis{}
	d.checkNames(serverStatuses{{NodeName: "vm"}, {NodeName: "other"}, {NodeName: "vm"}, {NodeName: "vm"}})
	require.Len(t, d.findings, 1)
	require.Contains(t, d.findings[0].What, "several servers are named vm")
}
