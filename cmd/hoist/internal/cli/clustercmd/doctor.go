package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/replay/duration"
	"github.com/hoistflags/hoist/internal/format/clustertime"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/client"
)

// Doctor returns the "hoist doctor" command. It is read-only, so it is safe to run during an outage.
func Doctor(a *command.App) *cobra.Command {
	var dataDir string
	c := &cobra.Command{
		Use:         "doctor",
		Annotations: command.Subject("DIR", "data-dir"),
		Short:       "Diagnose a running cluster or a stopped server's data directory, and suggest fixes",
		Long: `Diagnose a running cluster, or with --data-dir the data directory of a stopped server, and suggest a fix for each finding. The exit code is 1
if any finding is a problem, and 0 if there are only warnings.

Warnings cover the production checklist: scheduled backups and their age, memory limits, drain_time, archive_retention and notifications.
The checklist does not apply to hoist dev.`,
		Example: "  hoist doctor\n  hoist doctor --addr https://10.0.0.2:7700 -o json\n  hoist doctor --data-dir /var/lib/hoist",
		Args:    command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if dataDir != "" {
				inspection, err := cluster.Inspect(dataDir)
				if err != nil {
					return dataDirFailure(err)
				}
				return showFindings(a, inspection.Findings)
			}
			n, err := a.Connect()
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), a.Timeout)
			defer cancel()
			found, err := diagnose(ctx, n)
			if err != nil {
				return err
			}
			return showFindings(a, found)
		},
	}
	c.Flags().StringVar(&dataDir, "data-dir", "", "check this directory instead of a running server")
	return a.Printing(a.Remote(c), "table", "json", "yaml")
}

// printFinding prints a finding and its fix. On a terminal, it wraps them beside the column of the severity.
func printFinding(a *command.App, f cluster.Finding) {
	const indent = "         "
	text := output.Sprintf(indent+"%s", f.What)
	if f.Fix != "" {
		text += output.Sprintf("\n"+indent+"fix: %s", f.Fix)
	}
	fmt.Fprintf(a.Stdout, "%-*s%s\n", len(indent), f.Severity, strings.TrimPrefix(output.WrapMessage(a.Stdout, text), indent))
}

// showFindings prints the findings and returns an error if any is a problem.
//
//	warning  node-3 is 1200 entries behind
//	         fix: check its disk and network; it catches up automatically
func showFindings(a *command.App, all []cluster.Finding) error {
	problems := 0
	type line struct {
		Severity string `json:"severity"`
		What     string `json:"what"`
		Fix      string `json:"fix,omitempty"`
	}
	lines := make([]line, 0, len(all))
	for _, f := range all {
		lines = append(lines, line(f))
		if f.Severity == cluster.SeverityProblem {
			problems++
		}
		if a.Output == "table" {
			printFinding(a, f)
		}
	}
	if a.Output != "table" {
		if err := a.ShowJSON(map[string]any{"findings": lines}); err != nil {
			return err
		}
	}
	if problems > 0 {
		return failure.New("the fixes above", "%d of %d findings are problems", problems, len(all))
	}
	return nil
}

// diagnosis collects findings about a running cluster.
type diagnosis struct {
	findings []cluster.Finding
	cutOff   []string // IDs of the servers that have been reported as cut off
}

func (d *diagnosis) add(severity, fix, format string, args ...any) {
	d.findings = append(d.findings, cluster.Finding{Severity: severity, What: fmt.Sprintf(format, args...), Fix: fix})
}

// diagnose checks the cluster as seen by a current server, if there is one, and by each member.
func diagnose(ctx context.Context, n *remote.Node) ([]cluster.Finding, error) {
	view, err := n.FindCurrentServer(ctx)
	if client.Info(err).GetCode() == string(apierror.KindNotReady) {
		return []cluster.Finding{notReadyFinding(err)}, nil
	}
	if err != nil {
		return nil, err
	}
	e := &diagnosis{}
	e.checkAddresses(ctx, n)
	n, s := view.Node, view.Status
	e.checkQuorum(s)
	e.checkElections(s)
	e.checkClusterTime(s)
	e.checkCutOff(s, view.Bypassed)
	responded := e.compareServers(ctx, n, s)
	for _, m := range s.GetMembers() {
		e.checkMember(m, s.GetLeader() != "")
	}
	e.checkStateSize(s.GetStateSize())
	e.checkSnapshots(responded)
	production := responded.inProduction()
	e.checkSetup(production)
	e.checkLoadedFiles(production)
	e.checkRecentRestore(s, time.Now())
	e.checkTokenExpiry(s, time.Now())
	if s.GetInsecure() {
		e.add(cluster.SeverityWarning, "servers adopt a generated key once all run with the same one, unless they have --insecure; "+
			"otherwise stop all servers, and start them with the same --gossip-key-file",
			"traffic between servers is not encrypted, and any host that reaches their ports can join")
	}
	if sampled := s.GetSampledExperiments(); sampled > 0 {
		e.add(cluster.SeverityWarning,
			"their results stay valid and state the sample rate; before starting more, end some or give the servers more memory",
			"experiments and rollouts that count only a sample of their users, because of a memory limit: %d", sampled)
	}
	e.checkNotifications(ctx, n, production)
	e.checkEnvironments(ctx, n, e.listSources(ctx, n, s))
	return e.findings, nil
}

// checkRoutes reports the variants without a target that get traffic, or that a kill would serve.
func (d *diagnosis) checkRoutes(ctx context.Context, n *remote.Node, env string) {
	response, err := n.Routes.List(ctx, &hoistv1.ListRoutesRequest{Environment: env})
	if err != nil {
		d.add(cluster.SeverityWarning, "hoist route list -e "+env, "the routes of %s were not checked: %s", env, failure.From(err).Message)
	}
	for _, route := range response.GetRoutes() {
		for _, warning := range route.GetWarnings() {
			d.add(cluster.SeverityWarning, warning.GetCommand()+" -e "+env, "in %s, %s", env, warning.GetMessage())
		}
	}
}

// checkEnvironments reports the gaps in the policies and routes of the tenant's environments, their missing metric sources, and their
// lagging clients.
func (d *diagnosis) checkEnvironments(ctx context.Context, n *remote.Node, sources serverSources) {
	all, err := n.Envs.List(ctx, &hoistv1.ListEnvironmentsRequest{})
	if err != nil {
		d.add(cluster.SeverityWarning, "hoist env list",
			"the policies and clients of the environments were not checked: %s", failure.From(err).Message)
		return
	}
	perEnvironment := make([]diagnosis, len(all.GetEnvironments()))
	gaps := make([][]string, len(perEnvironment))
	var checks sync.WaitGroup
	semaphore := make(chan struct{}, 32) // an environment with a lagging client takes a second
	for i, env := range all.GetEnvironments() {
		semaphore <- struct{}{}
		checks.Go(func() {
			defer func() { <-semaphore }()
			for _, gap := range command.PolicyGaps(env) {
				perEnvironment[i].add(cluster.SeverityWarning, gap.Fix, "%s", gap.Problem)
			}
			perEnvironment[i].checkSources(ctx, n, env, sources)
			perEnvironment[i].checkGuards(ctx, n, env.GetKey())
			perEnvironment[i].checkRoutes(ctx, n, env.GetKey())
			gaps[i] = perEnvironment[i].checkClients(ctx, n, env.GetKey())
		})
	}
	checks.Wait()
	for _, result := range perEnvironment {
		d.findings = append(d.findings, result.findings...)
	}
	d.reportClientGaps(slices.Concat(gaps...))
}

// checkGuards reports the writes of an environment that are failing and still live.
func (d *diagnosis) checkGuards(ctx context.Context, n *remote.Node, environment string) {
	guards, err := command.ListFailingWrites(ctx, n, environment)
	if err != nil {
		d.add(cluster.SeverityWarning, "hoist guard list -e "+environment,
			"the guards of %s were not checked: %s", environment, failure.From(err).Message)
	}
	for _, g := range guards {
		d.add(cluster.SeverityWarning, "hoist guard get "+g.GetId(),
			"the write of guard %s in %s is failing and still live", g.GetId(), environment)
	}
}

// checkQuorum checks how many servers may fail. It warns about an even number of voters, because the last one adds no failure tolerance.
func (d *diagnosis) checkQuorum(s *hoistv1.ClusterStatusResponse) {
	total := countVoters(s.GetMembers())
	hasSpace := func(m *hoistv1.Member) bool { return isVoter(m) && m.GetHealth() == "alive" && !m.GetDiskFull() }
	isFull := func(m *hoistv1.Member) bool { return m.GetRole() == "leader" && m.GetDiskFull() }
	switch {
	case s.GetLeader() == "":
		d.add(
			cluster.SeverityProblem,
			"wait a few seconds for an election, try --addr with each other server, and start any missing servers; "+
				"if a majority is permanently lost: hoist help cluster recover",
			"%s; its writes fail, evaluations keep working (%s)",
			describeMissingLeader(s), s.GetMargin(),
		)
	case slices.ContainsFunc(s.GetMembers(), isFull) && !slices.ContainsFunc(s.GetMembers(), hasSpace):
		d.add(cluster.SeverityProblem, "free up space or enlarge the disks; no restart is needed",
			"no voter has free disk space: ordinary writes fail, kills and rollbacks work until the reserve is used up")
	case total > 1 && s.GetCanLose() == 0:
		d.add(cluster.SeverityWarning, "start or replace the server that is missing", "%s", s.GetMargin())
	case s.GetSetup().GetDevelopment():
		d.add(cluster.SeverityOK, "", "a development server: the checks of a production setup are skipped")
	case total == 1:
		d.add(cluster.SeverityWarning, "add two servers with --join", "%s", s.GetMargin())
	default:
		d.add(cluster.SeverityOK, "", "%d servers: %s", total, s.GetMargin())
	}
	if total > 0 && total%2 == 0 {
		d.add(cluster.SeverityWarning, "add one server, or remove one", "%d servers tolerate no more failures than %d", total, total-1)
	}
}

// checkCutOff reports a running server that has lost contact with the leader of the view s. member may be nil.
func (d *diagnosis) checkCutOff(s, member *hoistv1.ClusterStatusResponse) {
	hasLostLeader := member.GetLeader() == "" && member.GetApplied() > 0 && remote.IsStale(member)
	if s.GetLeader() == "" || !hasLostLeader || slices.Contains(d.cutOff, member.GetNodeId()) {
		return
	}
	d.cutOff = append(d.cutOff, member.GetNodeId())
	age := time.Duration(member.GetPosition().GetAgeMs()) * time.Millisecond
	d.add(cluster.SeverityProblem,
		"check its log, its peer_advertise, and any firewall or proxy between the peer ports; meanwhile it serves outdated flags",
		"%s is cut off: it last heard from the leader %s ago", member.GetNodeName(), duration.Format(age.Round(time.Second)))
}

// checkClusterTime reports a cluster time that is ahead of the servers' wall clocks.
func (d *diagnosis) checkClusterTime(s *hoistv1.ClusterStatusResponse) {
	if offset := clustertime.DescribeOffset(time.Duration(s.GetClusterTimeOffsetMs()) * time.Millisecond); offset != "" {
		d.add(cluster.SeverityProblem, clustertime.Remedy, "%s", offset)
	}
}

// maxDoctorLag is how many entries a healthy member may be behind.
const maxDoctorLag = 1000

// checkMember checks a server's health, lag and disk space, as reported by the addressed server.
func (d *diagnosis) checkMember(m *hoistv1.Member, hasLeader bool) {
	name := cmp.Or(m.GetName(), m.GetId())
	startOrRemove := "start it; if it never returns: hoist cluster remove " + name
	if !hasLeader { // a removal needs a quorum
		startOrRemove = "start it; if a majority never returns: hoist help cluster recover"
	}
	switch {
	case slices.Contains(d.cutOff, m.GetId()):
	case m.GetRole() == "gossip-only":
		d.add(cluster.SeverityWarning, "wait until it is admitted, or stop it",
			"%s is in the gossip pool but is not a member of the cluster", name)
	case m.GetHealth() == "dead":
		d.add(cluster.SeverityProblem, startOrRemove, "%s (%s) is dead", name, m.GetRole())
	case m.GetHealth() == "unknown":
		d.add(cluster.SeverityProblem, startOrRemove, "%s (%s) was not seen since this server started", name, m.GetRole())
	case m.GetHealth() == "suspect":
		d.add(cluster.SeverityProblem,
			"start it if it is down; otherwise check its log, its peer_advertise, and any firewall or proxy in front of that port",
			"%s does not respond to the other servers at %s", name, m.GetPeerAddr())
	case m.GetRole() == "non-voter":
		d.add(cluster.SeverityWarning, "wait until it has caught up", "%s does not count towards the quorum yet", name)
	}
	if m.GetCannotForward() {
		d.add(cluster.SeverityProblem,
			"check the firewall or proxy in front of the leader's peer port, the leader's peer_advertise, and the dial_via of "+name,
			"%s cannot connect to the leader: writes through it fail, including kills", name)
	}
	if m.GetAppendsFail() {
		d.add(cluster.SeverityProblem, "free up space on its disk, or check its log for disk errors; no restart is needed",
			"%s cannot append to its log: it misses writes, including kills, and is not ready", name)
	}
	if m.GetLag() > maxDoctorLag {
		d.add(cluster.SeverityWarning, "check its disk and network; it catches up automatically",
			"%s is %d entries behind", name, m.GetLag())
	}
	free, size := m.GetDiskFree(), m.GetDiskSize()
	switch {
	case m.GetDiskFull():
		d.add(cluster.SeverityProblem, "free up space or enlarge the disk; no restart is needed",
			"the disk of %s is full (%d MiB free): it rejects ordinary writes", name, free>>20)
	case size > 0 && free < size/10:
		d.add(cluster.SeverityWarning, "free up space or enlarge the disk",
			"the disk of %s has %d MiB free of %d MiB", name, free>>20, size>>20)
	}
}

// compareServers reports stale servers, and servers whose state hashes differ at the same revision. It queries each server directly if it
// can. For one that is unreachable from here, such as an API on loopback, it uses the status last reported to the addressed server.
// It returns the statuses that it has received, including s.
func (d *diagnosis) compareServers(ctx context.Context, n *remote.Node, s *hoistv1.ClusterStatusResponse) serverStatuses {
	responded := serverStatuses{s}
	hashes := map[uint64]map[string]string{} // revision → hash → server name
	versions := map[string]string{}
	compared := 0
	d.checkTLS(s)
	d.checkEventExport(s)
	for _, m := range s.GetMembers() {
		if m.GetHealth() == "dead" || m.GetApiAddr() == "" {
			continue
		}
		status, err := remote.FetchMemberStatus(ctx, n.Target, m)
		if err != nil && m.GetHealth() == "alive" && !remote.Loopback(m.GetApiAddr()) { // checkMember reports the other servers
			d.add(cluster.SeverityWarning, "check --http-advertise of that server, and the network from here",
				"the API of %s at %s cannot be reached from here: %v", m.GetName(), m.GetApiAddr(), err)
		}
		if err == nil {
			if status.GetNodeId() != s.GetNodeId() {
				d.checkCutOff(s, status)
				d.checkTLS(status)
				d.checkEventExport(status)
				responded = append(responded, status)
			}
			m = &hoistv1.Member{
				Id:         m.GetId(),
				Name:       m.GetName(),
				Version:    status.GetVersion(),
				Applied:    status.GetApplied(),
				DomainHash: status.GetDomainHash(),
				AgeMs:      status.GetPosition().GetAgeMs(),
			}
		}
		if m.GetDomainHash() == "" || err != nil && m.GetHealth() != "alive" {
			continue // its last report may no longer describe its state
		}
		compared++
		versions[m.GetVersion()] = m.GetName()
		if age := time.Duration(m.GetAgeMs()) * time.Millisecond; age > remote.StaleAfter && m.GetApplied() == 0 {
			d.add(cluster.SeverityProblem, "check its log and --join; it receives the data once the cluster has a leader",
				"%s has no data yet, and serves no evaluations", m.GetName())
		} else if age > remote.StaleAfter && !slices.Contains(d.cutOff, m.GetId()) {
			d.add(cluster.SeverityProblem, "check its log and its connection to the leader; meanwhile it serves outdated flags",
				"%s is stale: it last heard from the leader %s ago", m.GetName(), duration.Format(age.Round(time.Second)))
		}
		at := m.GetApplied()
		if hashes[at] == nil {
			hashes[at] = map[string]string{}
		}
		hashes[at][m.GetDomainHash()] = m.GetName()
	}
	consistent := compared > 0
	for at, servers := range hashes {
		if len(servers) > 1 {
			consistent = false
			d.add(cluster.SeverityProblem,
				"stop the server that differs from the others, empty its data directory and start it with --join",
				"the states differ at revision %d: %v", at, servers)
		}
	}
	if len(versions) > 1 {
		remedy := "finish the upgrade: new features become available once all servers support them"
		if s.GetClusterVersion() < fsm.OldestLiveVersion {
			remedy = "stop all servers, upgrade them and start them: the data is too old for a rolling upgrade"
		}
		d.add(cluster.SeverityWarning, remedy, "%d releases are running: %v", len(versions), slices.Sorted(maps.Keys(versions)))
	}
	if consistent {
		d.add(cluster.SeverityOK, "", "%s responded, with no difference at equal revisions", english.Plural(compared, "server", ""))
	}
	return responded
}

// checkLoadedFiles reports failed reloads, and files whose bindings are not the cluster's. Either can keep an access that an operator has
// tried to end.
func (d *diagnosis) checkLoadedFiles(servers serverStatuses) {
	for _, s := range servers {
		if cause := s.GetSetup().GetReloadError(); cause != "" {
			d.add(cluster.SeverityProblem, "correct the error, which would also prevent a restart, and send SIGHUP again",
				"the last reload of %s failed, so it keeps its previous settings and bindings: %s", s.GetNodeName(), cause)
		}
		if difference := s.GetSetup().GetWorkloadsDifference(); difference != "" {
			d.add(cluster.SeverityWarning, command.DifferingWorkloadsHint,
				"the workloads_file of %s differs from the cluster's bindings: %s", s.GetNodeName(), difference)
		}
	}
}

// checkTLS reports an API without TLS, and a certificate that has expired or expires soon.
func (d *diagnosis) checkTLS(s *hoistv1.ClusterStatusResponse) {
	if end := time.UnixMilli(s.GetCertificateExpiresMs()).UTC(); s.GetCertificateDue() {
		severity, verb := cluster.SeverityWarning, "expires"
		if !end.After(time.Now()) {
			severity, verb = cluster.SeverityProblem, "has expired"
		}
		d.add(severity, "replace its files, for example with hoist certificate create; no restart is needed",
			"the certificate of %s %s: it is valid until %s", s.GetNodeName(), verb, end.Format(time.RFC3339))
	}
}

// checkEventExport reports failing uploads and recent drops of a server's event export.
func (d *diagnosis) checkEventExport(s *hoistv1.ClusterStatusResponse) {
	if problem := s.GetExportProblem(); problem != "" {
		d.add(cluster.SeverityWarning, "its log has the cause; repair the destination, free disk space, or raise --export-buffer",
			"event export of %s: %s", s.GetNodeName(), problem)
	}
}
