package clustercmd

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/backup"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// This file checks docs/operations/install.md, as far as the servers can know it. No finding is a problem, because the cluster works
// without any of it.

// serverStatuses are the statuses of the servers that responded.
type serverStatuses []*hoistv1.ClusterStatusResponse

// inProduction returns the servers to which the checklist applies, and which report their setup.
func (statuses serverStatuses) inProduction() serverStatuses {
	return slices.DeleteFunc(slices.Clone(statuses), func(s *hoistv1.ClusterStatusResponse) bool {
		return s.GetSetup() == nil || s.GetSetup().GetDevelopment()
	})
}

// namesWhere returns the names of the servers whose setup matches, separated by commas.
func (statuses serverStatuses) namesWhere(matches func(*hoistv1.ServerSetup) bool) string {
	var names []string
	for _, s := range statuses {
		if matches(s.GetSetup()) {
			names = append(names, s.GetNodeName())
		}
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// largeArchives is the size from which the doctor advises a retention. Until then, keeping the whole audit log is the safer default.
const largeArchives = 1 << 30

// checkSetup reports the settings that production needs. servers must be in production.
func (d *diagnosis) checkSetup(servers serverStatuses) {
	if len(servers) == 0 {
		return
	}
	warn := func(fix, format string, matches func(*hoistv1.ServerSetup) bool) {
		if names := servers.namesWhere(matches); names != "" {
			d.add(cluster.SeverityWarning, fix, format, names)
		}
	}
	var mostMemory int64
	var webhooks []string
	for _, s := range servers {
		mostMemory, webhooks = max(mostMemory, s.GetSetup().GetMemoryLimit()), append(webhooks, s.GetSetup().GetWebhooks()...)
	}
	webhooks = slices.Compact(slices.Sorted(slices.Values(webhooks)))
	warn("set GOMEMLIMIT to a size, or set a memory limit for the container or the service",
		"no memory limit on %s: a large request can exhaust the machine's memory instead of being rejected",
		func(s *hoistv1.ServerSetup) bool { return s.GetMemoryLimit() == 0 })
	warn(
		"give all servers the same memory, or the same GOMEMLIMIT",
		"a lower memory limit on %s than on other servers, although all hold the same state",
		func(s *hoistv1.ServerSetup) bool {
			return s.GetMemoryLimit() > 0 && s.GetMemoryLimit() < mostMemory/10*9
		},
	)
	warn("behind a load balancer, set drain_time to twice the time that it needs to notice a failed health check",
		"drain_time is 0 on %s: a restart fails the requests that a load balancer still sends",
		func(s *hoistv1.ServerSetup) bool { return s.GetDrainTimeMs() == 0 && len(servers) > 1 })
	warn("set archive_retention, such as 400d", "no archive_retention on %s: the archives exceed 1 GiB, and grow without limit",
		func(s *hoistv1.ServerSetup) bool {
			return s.GetArchiveRetentionMs() == 0 && s.GetArchiveBytes() > largeArchives
		})
	warn("give all servers the same webhooks_file", "the webhooks_file of %s lacks receivers that other servers have",
		func(s *hoistv1.ServerSetup) bool { return len(s.GetWebhooks()) < len(webhooks) })
	d.showMemoryBudgets(servers)
	d.checkNames(servers)
	d.checkSignIn(servers)
	d.checkBlockedTemplates(servers)
	d.checkBackups(servers)
}

// showMemoryBudgets reports each distinct memory budget once, with the servers that enforce it.
func (d *diagnosis) showMemoryBudgets(servers serverStatuses) {
	reported := map[int64]bool{0: true}
	for _, s := range servers {
		if budget := s.GetSetup().GetMemoryBudget(); !reported[budget] {
			reported[budget] = true
			names := servers.namesWhere(func(other *hoistv1.ServerSetup) bool { return other.GetMemoryBudget() == budget })
			d.add(cluster.SeverityOK, "", "memory budget of %s: %d MiB for the state and large requests", names, budget>>20)
		}
	}
}

// checkSignIn reports each distinct warning about oidc_file once, with the servers that have it.
func (d *diagnosis) checkSignIn(servers serverStatuses) {
	reported := map[string]bool{"": true}
	for _, s := range servers {
		if warning := s.GetSetup().GetSignInWarning(); !reported[warning] {
			reported[warning] = true
			names := servers.namesWhere(func(other *hoistv1.ServerSetup) bool { return other.GetSignInWarning() == warning })
			d.add(cluster.SeverityWarning, command.RestrictSignInHint, "sign-in on %s: %s; it is ignored", names, warning)
		}
	}
}

// checkBlockedTemplates reports each template, default guard and change request once that a server rejects because of a private address.
func (d *diagnosis) checkBlockedTemplates(servers serverStatuses) {
	reported := map[string]bool{}
	for _, s := range servers {
		for _, problem := range s.GetSetup().GetBlockedTemplates() {
			if !reported[problem] {
				reported[problem] = true
				d.add(cluster.SeverityWarning, "change that setting on every server, and send SIGHUP", "%s", problem)
			}
		}
	}
}

// checkBackups reports the scheduled backups of every server and destination. Like the alert HoistNoRecentBackup, it accepts a cluster in
// which only some servers write them.
func (d *diagnosis) checkBackups(servers serverStatuses) {
	without := servers.namesWhere(func(s *hoistv1.ServerSetup) bool { return len(s.GetBackups()) == 0 })
	inDataDir := servers.namesWhere(func(s *hoistv1.ServerSetup) bool { return slices.ContainsFunc(s.GetBackups(), isInDataDir) })
	elsewhere := servers.namesWhere(func(s *hoistv1.ServerSetup) bool {
		return len(s.GetBackups()) > 0 && !slices.ContainsFunc(s.GetBackups(), isInDataDir)
	})
	switch {
	case elsewhere != "":
	case inDataDir != "": // the default, which cannot know another disk
		d.add(cluster.SeverityOK, "",
			"the backups of %s are in the data directory; to survive the loss of its disk, set backup_dir or backup_s3", inDataDir)
	default:
		d.add(cluster.SeverityWarning, "on every server, set backup_every above 0, and set backup_dir or backup_s3",
			"no scheduled backups on %s", without)
	}
	waiting := map[string][]string{} // by setting: the servers whose first backup is still to come, which share one finding
	for _, s := range servers {
		for _, b := range s.GetSetup().GetBackups() {
			if b.NewestAgeMs == nil && b.GetError() == "" {
				waiting[b.GetSetting()] = append(waiting[b.GetSetting()], s.GetNodeName())
				continue
			}
			d.checkBackupDestination("backups of "+s.GetNodeName()+" to "+b.GetSetting(), b)
		}
	}
	for _, setting := range slices.Sorted(maps.Keys(waiting)) {
		slices.Sort(waiting[setting])
		d.checkBackupDestination(
			"backups of "+strings.Join(waiting[setting], ", ")+" to "+setting,
			&hoistv1.ScheduledBackups{Setting: setting},
		)
	}
}

func isInDataDir(b *hoistv1.ScheduledBackups) bool { return b.GetSetting() == backup.DataDirSetting }

func (d *diagnosis) checkBackupDestination(subject string, b *hoistv1.ScheduledBackups) {
	newest := "there is none yet"
	if b.NewestAgeMs != nil {
		newest = "the newest is " + roundedMillis(b.GetNewestAgeMs()) + " old"
	}
	switch {
	case b.GetError() != "" && isInDataDir(b):
		d.add(cluster.SeverityWarning, "free or add disk space, or set backup_dir or backup_s3; the server retries within ten minutes",
			"%s fail, and %s: %s", subject, newest, b.GetError())
	case b.GetError() != "":
		d.add(cluster.SeverityWarning, "repair the destination or its credentials; the server retries within ten minutes",
			"%s fail, and %s: %s", subject, newest, b.GetError())
	case b.NewestAgeMs == nil:
		d.add(cluster.SeverityOK, "", "%s: the first runs within ten minutes of the server's start", subject)
	case b.GetNewestAgeMs() >= 2*b.GetIntervalMs():
		d.add(cluster.SeverityWarning, "check the server's log; for a backup now: hoist cluster backup FILE",
			"%s are overdue: %s, and backup_every is %s", subject, newest, roundedMillis(b.GetIntervalMs()))
	case b.GetIncomplete():
		d.add(cluster.SeverityWarning, "the server's log has the cause; set archive_retention if the archives are too large",
			"%s: %s, but lacks audit events or rollout history", subject, newest)
	default:
		d.add(cluster.SeverityOK, "", "%s: %s", subject, newest)
	}
}

// checkReceivers reports a cluster that cannot notify any operator. servers must be in production.
func (d *diagnosis) checkReceivers(servers serverStatuses, health *hoistv1.NotificationHealthResponse) {
	hasWebhooks := servers.namesWhere(func(s *hoistv1.ServerSetup) bool { return len(s.GetWebhooks()) > 0 }) != ""
	if len(servers) > 0 && !hasWebhooks && len(health.GetTargetsByKey()) == 0 {
		d.add(cluster.SeverityWarning, "hoist notification create --help, or set webhooks_file",
			"there is no notification target and no webhook: kills and rollbacks are not announced")
	}
}

// restoreReminderTime is how long the doctor reports a restore or a recovery.
const restoreReminderTime = 24 * time.Hour

// checkRecentRestore reminds the operator of the writes that a recent restore or recovery may have lost.
func (d *diagnosis) checkRecentRestore(s *hoistv1.ClusterStatusResponse, now time.Time) {
	if at := time.UnixMilli(s.GetRestoredAtMs()); now.Sub(at) < restoreReminderTime {
		d.add(cluster.SeverityWarning,
			"repeat the lost kills and token revocations; hoist audit list has the time, and edges and SDKs log the kills that they drop",
			"the cluster was restored or recovered at %s, so writes may be lost; this warning ends after a day",
			at.UTC().Format(time.RFC3339))
	}
}

// checkNames reports servers that share a name, which is the default for servers on one machine.
func (d *diagnosis) checkNames(servers serverStatuses) {
	counts := map[string]int{}
	for _, s := range servers {
		if counts[s.GetNodeName()]++; counts[s.GetNodeName()] == 2 {
			d.add(cluster.SeverityWarning, "give each server its own node_name",
				"several servers are named %s, so messages and commands cannot distinguish them", s.GetNodeName())
		}
	}
}
