package clustercmd

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/restore"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

func clusterRestoreCommand(a *command.App) *cobra.Command {
	var yes bool
	var options restore.Options
	c := &cobra.Command{
		Use:   "restore FILE",
		Short: "Replace the state of the cluster with a backup",
		Long: `Replace the state of the cluster with a backup. Writes are rejected until every server has the backup, and writes in flight fail with RESTORED.
Clients and edges reload all data. The command returns when every reachable server has the backup.

Before it asks, the command lists the kills, freezes and tokens that would end, and the work that would resume or is overdue.
--keep-kills and --freeze change the backup before any server uses it.`,
		Example: "  hoist cluster restore hoist-backup.bin --keep-kills --freeze\n  hoist cluster restore hoist-backup.bin --yes --timeout 2m",
		Args:    command.Takes("FILE"),
	}
	c.Flags().BoolVar(&yes, "yes", false, "skip the confirmation prompt")
	c.Flags().BoolVar(&options.KeepKills, "keep-kills", false,
		"keep the current kills, and do not resume rollouts that were aborted or rolled back since the backup")
	c.Flags().BoolVar(&options.Freeze, "freeze", false,
		"start with the cluster frozen, so that rollouts, schedules and scheduled change requests wait")
	return backupTransferCommand(a, c, func(ctx context.Context, n *remote.Node, args []string) error {
		return restoreCluster(ctx, a, c, n, args[0], options, yes)
	})
}

// restoreOptionsVersion is the state version of the first release whose servers know the options of a restore. Older ones ignore them.
const restoreOptionsVersion = 5

// restoreCluster shows what would be lost, asks for confirmation, and sends the backup to the leader. It validates the file first, so a
// damaged backup is never sent.
func restoreCluster(
	ctx context.Context, a *command.App, c *cobra.Command, n *remote.Node, path string, options restore.Options, yes bool,
) error {
	file, err := os.ReadFile(path)
	if err != nil {
		return failure.New("another FILE", "%v", err)
	}
	m, state, err := cluster.ReadBackup(file)
	if err != nil {
		return fmt.Errorf("%s: %w", path, withoutErrorCode(err))
	}
	status, err := n.Cluster.Status(ctx, &hoistv1.ClusterStatusRequest{})
	if err != nil {
		return err
	}
	if options != (restore.Options{}) && max(status.GetClusterVersion(), status.GetNextVersion()) < restoreOptionsVersion {
		return failure.New("finish the upgrade, or restore without these options",
			"--keep-kills and --freeze need this release on all servers; nothing was changed")
	}
	if n, err = n.Pinned(); err != nil { // status describes this server
		return err
	}
	a.Notef("%s holds revision %d of epoch %s, created %s by %s (%s)", path, m.Revision, m.Epoch,
		m.At.Format(time.RFC3339), m.Node, stateSizeText(state))
	a.Notef("it replaces revision %d of epoch %s on all %d servers; later writes are lost",
		status.GetApplied(), status.GetPosition().GetEpoch(), len(status.GetMembers()))
	warnOfArchives(a, m)
	warnOfExperiments(a, state)
	current, err := downloadState(ctx, a, n)
	if err != nil {
		return err
	}
	showTokenChanges(a, state, current)
	if err := showRestoreEffects(a, state, current, options); err != nil {
		return err
	}
	if err := requireConfirmation(a, c, yes, "Replace the state of the cluster?"); err != nil {
		return err
	}
	leader, err := dialLeader(ctx, a, n, status)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, a.Timeout) // streams have no default timeout
	defer cancel()
	stream, err := leader.Backups.Restore(ctx)
	if err != nil {
		return failure.Unreachable(leader.Addr, err)
	}
	const part = 512 << 10
	for rest := file; len(rest) > 0; rest = rest[min(part, len(rest)):] {
		request := &hoistv1.RestoreBackupRequest{
			Part:      rest[:min(part, len(rest))],
			KeepKills: options.KeepKills,
			Freeze:    options.Freeze,
		}
		if err := stream.Send(request); err != nil {
			break // CloseAndReceive returns the cause
		}
	}
	response, err := stream.CloseAndReceive()
	if err != nil && client.Info(err) == nil && !failure.IsConnectionRefused(err) { // the server did not report an outcome
		f := failure.From(failure.Unreachable(leader.Addr, err))
		return &failure.Error{Code: f.Code, Message: "it is unknown whether the backup was restored: " + f.Message,
			Try: "hoist cluster status, with a token from the backup; it was restored if the epoch is no longer " +
				status.GetPosition().GetEpoch()}
	}
	if err != nil {
		return failure.Unreachable(leader.Addr, err)
	}
	a.Print("restored: epoch %s begins at revision %d\nverified on %s\n", response.GetPosition().GetEpoch(),
		response.GetPosition().GetRevision(), strings.Join(response.GetVerified(), ", "))
	a.Notef("only the tokens in the backup are valid now")
	if options.Freeze {
		a.Notef("the cluster is frozen; cancel or pause the work that must not run, then: hoist env unfreeze --whole cluster%s",
			a.Target.Options)
	}
	if missing := response.GetMissing(); len(missing) > 0 {
		return failure.New("hoist doctor in a moment; these servers receive the backup when they return",
			"the backup is restored, but not verified yet on %s", strings.Join(missing, ", "))
	}
	return nil
}

// downloadState returns the state that a restore would replace.
func downloadState(ctx context.Context, a *command.App, n *remote.Node) (*fsm.State, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout) // streams have no default timeout
	defer cancel()
	file, err := downloadBackup(ctx, n)
	if err != nil {
		return nil, err
	}
	_, current, err := cluster.ReadBackup(file)
	if err != nil {
		return nil, fmt.Errorf("cannot read the current state: %w", err)
	}
	return current, nil
}

// showList prints a heading and its lines, unless there are none.
func showList(a *command.App, heading string, lines []string) {
	if len(lines) > 0 {
		a.Notef("%s:", heading)
	}
	for _, line := range lines {
		a.Notef("  %s", line)
	}
}

// showRestoreEffects lists the safety actions that a restore with the given options undoes, and the work that it starts.
func showRestoreEffects(a *command.App, backup, current *fsm.State, options restore.Options) error {
	now := time.Now().UnixMilli()
	restored, err := restore.Amend(backup, current, options, now)
	if err != nil {
		return fmt.Errorf("cannot add the kills or the freeze to the backup: %w", err)
	}
	p := restore.Compare(restored, current, now)
	if options.KeepKills {
		showList(a, "these kills are kept", slices.DeleteFunc(restore.Compare(backup, current, now).KillsEnding, func(line string) bool {
			return slices.Contains(p.KillsEnding, line)
		}))
		showList(a, "these kills end, because the backup has no such flag to kill", p.KillsEnding)
	} else {
		showList(a, "these kills end; --keep-kills keeps them", p.KillsEnding)
	}
	showList(a, "these flags are killed again", p.KillsReturning)
	showList(a, "these flags are disabled now and become enabled", p.FlagsEnabled)
	showList(a, "these writes were reverted by their guards, and are in effect again", p.WritesReverted)
	if options.Freeze {
		showList(a, "these freezes are replaced by the freeze of the cluster", p.FreezesEnding)
	} else {
		showList(a, "these freezes end; --freeze starts with the whole cluster frozen", p.FreezesEnding)
	}
	showList(a, "this work resumes", p.Resuming)
	showList(a, "this work is overdue and runs at once; --freeze holds it", p.Overdue)
	showList(a, "this work is overdue and runs when its freeze ends", p.Held)
	return nil
}

// showTokenChanges lists the tokens that a restore affects. Tokens revoked since the backup become valid again, and newer tokens stop
// working.
func showTokenChanges(a *command.App, backup, current *fsm.State) {
	describe := func(tokens []*fsm.Token) (lines []string) {
		for _, x := range tokens {
			name := ""
			if x.Name != "" {
				name = fmt.Sprintf(" %q", x.Name)
			}
			lines = append(lines,
				fmt.Sprintf("%s  %s token%s of %s in tenant %s", x.ID, x.Kind.DisplayName(), name, cmp.Or(x.Owner, "nobody"), x.Tenant))
		}
		return lines
	}
	reactivated, invalidated := changedTokens(backup, current, time.Now().UnixMilli())
	showList(a, "these tokens are invalid now and become valid again after the restore; revoke them again if necessary",
		describe(reactivated))
	showList(a, "these tokens are not in the backup, and stop working", describe(invalidated))
}

// changedTokens returns the tokens that become valid and those that become invalid when the state before replaces the present one.
func changedTokens(before, current *fsm.State, now int64) (reactivated, invalidated []*fsm.Token) {
	before.EachToken(func(t *fsm.Token) {
		// the oldest revoked tokens are pruned
		if is, known := current.Token(t.ID); !t.RevokedOrExpired(now) && (!known || is.RevokedOrExpired(now)) {
			reactivated = append(reactivated, t)
		}
	})
	current.EachToken(func(t *fsm.Token) {
		if _, known := before.Token(t.ID); !t.RevokedOrExpired(now) && !known {
			invalidated = append(invalidated, t)
		}
	})
	byID := func(a, b *fsm.Token) int { return strings.Compare(a.ID, b.ID) }
	slices.SortFunc(reactivated, byID)
	slices.SortFunc(invalidated, byID)
	return reactivated, invalidated
}

// withoutErrorCode reduces an model.Error to its message.
func withoutErrorCode(err error) error {
	var stateErr *model.Error
	if errors.As(err, &stateErr) {
		return errors.New(stateErr.Detail)
	}
	return err
}

func stateSizeText(s *fsm.State) string {
	flags, segments := 0, 0
	for _, tenant := range s.Tenants() {
		for _, e := range s.Environments(tenant) {
			f, g := e.Len()
			flags, segments = flags+f, segments+g
		}
	}
	return fmt.Sprintf("%d flags and %d segments in all environments", flags, segments)
}

// dialLeader connects to the leader. Its advertised address may reach a different server from this machine, so its identity is verified
// before a backup is sent there.
func dialLeader(ctx context.Context, a *command.App, n *remote.Node, status *hoistv1.ClusterStatusResponse) (*remote.Node, error) {
	for _, m := range status.GetMembers() {
		if m.GetId() == status.GetLeader() && status.GetLeader() != "" {
			if m.GetId() == status.GetNodeId() {
				return n, nil
			}
			if _, err := remote.FetchMemberStatus(ctx, n.Target, m); err != nil {
				return nil, failure.New("the same command on that machine, or first: hoist cluster transfer "+status.GetNodeName(),
					"the leader %s cannot be reached from here at %s: %v", m.GetName(), m.GetApiAddr(), err)
			}
			w := n.Target
			w.Addr = m.GetApiAddr()
			return remote.Dial(w)
		}
	}
	return nil, &failure.Error{
		Code:    failure.ExitUnavailable,
		Message: "there is no leader, so the state cannot be replaced",
		Try:     "hoist cluster status; after quorum loss: hoist cluster recover --help",
	}
}

// requireConfirmation requires "yes" on standard input unless --yes was given. Any other input, including none, is an error.
func requireConfirmation(a *command.App, c *cobra.Command, yes bool, question string) error {
	if yes {
		return nil
	}
	fmt.Fprintf(a.Stderr, "%s Type yes: ", question)
	line, err := bufio.NewReader(c.InOrStdin()).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if strings.TrimSpace(line) != "yes" {
		return failure.New(c.CommandPath()+" --yes, for non-interactive use", "nothing was changed")
	}
	return nil
}

// warnOfExperiments lists the live experiments and guarded rollouts of a backup, which holds their totals but not their users.
func warnOfExperiments(a *command.App, backup *fsm.State) {
	var names []string
	for env, x := range backup.Experiments() {
		if slices.ContainsFunc(x.Metrics, func(m model.MetricOutcomes) bool { return m.Metric.PerUser() }) {
			names = append(names, fmt.Sprintf("experiment %s in %s/%s", x.Key, env.Tenant(), env.Key()))
		}
	}
	for _, env := range backup.Moving() {
		for _, r := range env.LiveRollouts() {
			if r.Phase.Live() && len(r.Compared) > 0 {
				names = append(names, fmt.Sprintf("rollout %s in %s/%s", r.ID, env.Tenant(), env.Key()))
			}
		}
	}
	showList(
		a,
		"warning: a backup lacks the users of experiments and guarded rollouts. Unless these servers still have their events, returning users count twice in",
		names,
	)
}
