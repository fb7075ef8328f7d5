package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/internal/format/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Cluster returns the "hoist cluster" command.
func Cluster(a *command.App) *cobra.Command {
	return command.Noun("cluster", "Inspect a cluster, manage its members, and back it up", "  hoist cluster status", nil,
		clusterStatusCommand(a), clusterMembersCommand(a), clusterJoinCommand(a), clusterRemoveCommand(a),
		clusterTransferCommand(a), clusterSnapshotCommand(a), clusterBackupCommand(a), clusterRestoreCommand(a), clusterRecoverCommand(a),
		clusterFinalizeCommand(a), clusterDebugCommand(a), clusterKeyringCommand(a))
}

// clusterCommand adds the connection options to c and makes call its action.
func clusterCommand(a *command.App, c *cobra.Command, call func(ctx context.Context, n *remote.Node, args []string) error) *cobra.Command {
	c.RunE = a.Connected(call)
	return a.Remote(c)
}

// singleServerCommand is clusterCommand for a command that addresses one particular server and must not fail over.
func singleServerCommand(
	a *command.App, c *cobra.Command, call func(ctx context.Context, n *remote.Node, args []string) error,
) *cobra.Command {
	c.RunE = a.ConnectedToOne(call)
	return a.Remote(c)
}

// clusterStatusCommand shows the cluster as a current server sees it, if there is one. It needs no leader, so it works during an outage.
func clusterStatusCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:     "status",
		Short:   "Show the leader, the servers, and the failure tolerance",
		Example: "  hoist cluster status\n  hoist cluster status -o json",
		Args:    command.Takes(),
	}
	return a.Printing(clusterCommand(a, c, func(ctx context.Context, n *remote.Node, _ []string) error {
		view, err := n.FindCurrentServer(ctx)
		if err != nil {
			return err
		}
		warnOfBypass(a, view)
		s := view.Status
		if !a.ShowsTable() {
			return a.ShowMessage(s)
		}
		leader := "none: writes fail, evaluations keep working; " + describeMissingLeader(s)
		for _, m := range s.GetMembers() {
			if m.GetId() == s.GetLeader() {
				leader = m.GetName() + " (" + m.GetApiAddr() + ")"
			}
		}
		a.Print("cluster    %s (%s)\nserver     %s, %s, hoist %s\nleader     %s\n",
			s.GetClusterName(), s.GetClusterId(), s.GetNodeName(), s.GetRole(), s.GetVersion(), leader)
		if a.ShowsPages() {
			a.Print("voters     %d; %s\n", countVoters(s.GetMembers()), s.GetMargin())
			slices.SortStableFunc(s.Members, func(x, y *hoistv1.Member) int { return cmp.Compare(x.GetName(), y.GetName()) })
		} else {
			a.Print("term       %d\nrevision   %d of epoch %s, %s old\n",
				s.GetTerm(), s.GetApplied(), s.GetPosition().GetEpoch(), ageText(s.GetPosition().GetAgeMs()))
			a.Print("quorum     %d of %d voters; %s\nhash       %s\n",
				s.GetQuorum(), countVoters(s.GetMembers()), s.GetMargin(), s.GetDomainHash())
		}
		isComplete := strings.HasPrefix(describeUpgrade(s), phrase.UpgradeComplete)
		if !isComplete || !a.ShowsPages() {
			a.Print("upgrade    %s\n", describeUpgrade(s))
		}
		if s.GetWaiting() != "" {
			a.Print("not ready  %s\n", s.GetWaiting())
		}
		for _, m := range s.GetMembers() {
			if m.GetCannotForward() {
				a.Print("problem    %s cannot connect to the leader (hoist doctor shows the fix)\n", m.GetName())
			}
			if m.GetAppendsFail() {
				a.Print("problem    %s cannot append to its log (hoist doctor shows the fix)\n", m.GetName())
			}
		}
		if s.GetInsecure() {
			fmt.Fprintln(a.Stdout, "security   traffic between servers is not encrypted")
		}
		fmt.Fprintln(a.Stdout)
		v := membersView(s.GetMembers())
		output.Table(a.Stdout, v.Header[:len(v.Header)-v.Wide], v.Rows)
		return nil
	}), "table", "wide", "json", "yaml")
}

func warnOfBypass(a *command.App, view remote.ClusterView) {
	if view.Bypassed != nil {
		a.Notef("warning: %s is not up to date with the leader, so this result is from another server", view.Bypassed.GetNodeName())
	}
}

func describeMissingLeader(s *hoistv1.ClusterStatusResponse) string {
	return s.GetNodeName() + " sees no leader: it is cut off, or too few servers are running"
}

// describeUpgrade returns the upgrade status. A server reports "complete" if it knows of no newer cluster version, which the previous
// release never does, so the members' releases decide.
func describeUpgrade(s *hoistv1.ClusterStatusResponse) string {
	var releases []string
	for _, m := range s.GetMembers() {
		if m.GetVersion() != "" && m.GetRole() != "gossip-only" {
			releases = append(releases, m.GetVersion())
		}
	}
	slices.Sort(releases)
	if releases = slices.Compact(releases); len(releases) < 2 || !strings.HasPrefix(s.GetUpgrade(), phrase.UpgradeComplete) {
		return s.GetUpgrade()
	}
	return fmt.Sprintf("in progress: the servers run %s; cluster version %d is active",
		strings.Join(releases, " and "), s.GetClusterVersion())
}

// isVoter reports whether a server takes part in the quorum. A new server joins as a non-voter.
func isVoter(m *hoistv1.Member) bool { return m.GetRole() == "leader" || m.GetRole() == "voter" }

func countVoters(members []*hoistv1.Member) int {
	count := 0
	for _, m := range members {
		if isVoter(m) {
			count++
		}
	}
	return count
}

func ageText(ms int64) string { return (time.Duration(ms) * time.Millisecond).String() }

func membersView(members []*hoistv1.Member) output.View {
	v := output.View{
		Header: []string{"NAME", "ROLE", "HEALTH", "API", "LAG", "LAST CONTACT", "VERSION", "DISK FREE", "PEER", "GOSSIP", "ID"},
		Wide:   3,
	}
	for _, m := range members {
		name := cmp.Or(m.GetName(), m.GetId()) // the name comes from gossip
		v.Names = append(v.Names, name)
		contact := "-" // the responding server itself, or no contact yet
		if m.GetLastContactMs() > 0 {
			contact = ageText(m.GetLastContactMs())
		}
		v.Rows = append(v.Rows, []string{name, m.GetRole(), m.GetHealth(), m.GetApiAddr(),
			fmt.Sprint(m.GetLag()), contact,
			m.GetVersion(), diskText(m), m.GetPeerAddr(), m.GetGossipAddr(), m.GetId()})
	}
	return v
}

// diskText formats a member's free disk space, and marks a full disk.
func diskText(m *hoistv1.Member) string {
	if m.GetDiskSize() == 0 {
		return "-"
	}
	text := fmt.Sprintf("%s (%d %%)", humanize.IBytes(uint64(m.GetDiskFree())), 100*m.GetDiskFree()/m.GetDiskSize())
	if m.GetDiskFull() {
		text += " FULL"
	}
	return text
}

func clusterMembersCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:     "members",
		Short:   "List the members of the cluster",
		Example: "  hoist cluster members -o wide",
		Args:    command.Takes(),
	}
	return a.Printing(clusterCommand(a, c, func(ctx context.Context, n *remote.Node, _ []string) error {
		all, err := n.Cluster.Members(ctx, &hoistv1.MembersRequest{})
		if err != nil {
			return err
		}
		v := membersView(all.GetMembers())
		v.Message = all
		return a.Show(v)
	}), output.ListFormats...)
}

// clusterJoinCommand returns once one of the addresses has responded. The leader admits the server asynchronously, and promotes it to a
// voter when it has caught up.
func clusterJoinCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:     "join GOSSIP_ADDR...",
		Short:   "Make a server join the cluster at the given gossip addresses",
		Example: "  hoist cluster join 10.0.0.2:7702 --addr https://10.0.0.4:7700",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return failure.Usage(cmd, "at least one gossip address is required")
			}
			return nil
		},
	}
	return singleServerCommand(a, c, func(ctx context.Context, n *remote.Node, args []string) error {
		if _, err := n.Cluster.Join(ctx, &hoistv1.JoinRequest{Addresses: args}); err != nil {
			return err
		}
		a.Print("%s is joining %s\n", n.Addr, strings.Join(args, ", "))
		return nil
	})
}

// clusterRemoveCommand can be sent to any server, including the one to remove, because the leader executes it. A leader transfers
// leadership before it is removed.
func clusterRemoveCommand(a *command.App) *cobra.Command {
	var force, yes bool
	c := &cobra.Command{
		Use:   "remove NAME|ID",
		Short: "Permanently remove a server from the cluster",
		Long: `Permanently remove a server from the cluster. A stopped server remains a member and rejoins when it restarts, so remove only a server that
will never return. The command fails if too few healthy servers would remain for a quorum. At a terminal, it asks before it removes a
server that is alive.`,
		Example: "  hoist cluster remove node-3",
		Args:    command.Takes("NAME"),
	}
	c.Flags().BoolVar(&force, "force", false, "remove the server even if the cluster may lose its quorum")
	c.Flags().BoolVar(&yes, "yes", false, "do not ask before removing a server that is alive")
	return clusterCommand(a, c, func(ctx context.Context, n *remote.Node, args []string) error {
		if terminal := a.Terminal(c); terminal != nil && !yes {
			listed, err := n.Cluster.Members(ctx, &hoistv1.MembersRequest{})
			if err != nil {
				return err
			}
			if removesLiveServer(listed.GetMembers(), args[0]) {
				a.Notef("warning: %s is alive; once removed, it can return only with an empty data directory", args[0])
				if err := a.AskToContinue(ctx, terminal, "the same command with --yes"); err != nil {
					return err
				}
			}
		}
		if _, err := n.Cluster.Remove(ctx, &hoistv1.RemoveRequest{Id: args[0], Force: force}); err != nil {
			return err
		}
		a.Print("%s is no longer a member\n", args[0])
		return nil
	})
}

// removesLiveServer reports whether the member with a name or ID is alive. Of several with that name, the leader removes the failed one.
func removesLiveServer(members []*hoistv1.Member, name string) (isAlive bool) {
	for _, m := range members {
		if m.GetId() != name && m.GetName() != name {
			continue
		}
		if m.GetHealth() != "alive" {
			return false
		}
		isAlive = true
	}
	return isAlive
}

func clusterTransferCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "transfer [NAME|ID]", Short: "Transfer leadership to another server, by default the most up-to-date one",
		Example: "  hoist cluster transfer\n  hoist cluster transfer node-2", Args: command.Between(0, "NAME"),
	}
	return clusterCommand(a, c, func(ctx context.Context, n *remote.Node, args []string) error {
		if _, err := n.Cluster.Transfer(ctx, &hoistv1.TransferRequest{To: strings.Join(args, "")}); err != nil {
			return err
		}
		fmt.Fprintln(a.Stdout, "leadership transferred")
		return nil
	})
}

// clusterFinalizeCommand is irreversible: releases that do not support the new cluster version no longer start on the data.
func clusterFinalizeCommand(a *command.App) *cobra.Command {
	var yes, dryRun bool
	c := &cobra.Command{
		Use:   "finalize",
		Short: "Finalize an upgrade; servers can no longer be downgraded",
		Long: `Finalize an upgrade now. After the last server is upgraded, the cluster stays at the previous cluster version for the servers'
downgrade_window, so that they can be downgraded. Features that need the new version are rejected until then. The command fails while any
server runs a release that does not support the new cluster version.

Finalizing cannot be undone, so the command asks for confirmation at a terminal.`,
		Example: "  hoist cluster finalize --dry-run\n  hoist cluster finalize",
		Args:    command.Takes(),
	}
	c.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation; a script needs it")
	c.Flags().BoolVar(&dryRun, "dry-run", false, "show which cluster version would be activated, and change nothing")
	return clusterCommand(a, c, func(ctx context.Context, n *remote.Node, _ []string) error {
		s, err := n.Cluster.Status(ctx, &hoistv1.ClusterStatusRequest{})
		if err != nil {
			return err
		}
		if s.GetNextVersion() > s.GetClusterVersion() {
			a.Notef("cluster version %d replaces version %d permanently: releases that do not support it can no longer start on this data",
				s.GetNextVersion(), s.GetClusterVersion())
		} else if dryRun {
			a.Notef("there is no cluster version to activate; upgrade: %s", describeUpgrade(s))
		}
		if dryRun {
			a.Notef("dry run: nothing was changed")
			return nil
		}
		// This server may not know yet that the leader can activate a version, so the question does not depend on its status.
		if terminal := a.Terminal(c); terminal == nil && !yes {
			return failure.Usage(c, "finalizing cannot be undone, and there is no terminal at which to confirm it; add --yes or --dry-run")
		} else if !yes {
			a.Notef("finalizing cannot be undone")
			if err := a.AskToContinue(ctx, terminal, "hoist cluster finalize --yes"); err != nil {
				return err
			}
		}
		response, err := n.Cluster.Finalize(ctx, &hoistv1.FinalizeRequest{})
		if err != nil {
			return err
		}
		a.Print("cluster version %d is active: servers need a release that supports it\n", response.GetClusterVersion())
		return nil
	})
}

// clusterSnapshotCommand affects only the addressed server. Servers take snapshots automatically; a manual one shortens a planned restart.
func clusterSnapshotCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:     "snapshot",
		Short:   "Make a server write a snapshot of its state now",
		Example: "  hoist cluster snapshot",
		Args:    command.Takes(),
	}
	return singleServerCommand(a, c, func(ctx context.Context, n *remote.Node, _ []string) error {
		response, err := n.Cluster.Snapshot(ctx, &hoistv1.SnapshotRequest{})
		if err != nil {
			return err
		}
		a.Print("snapshot written at revision %d\n", response.GetIndex())
		return nil
	})
}
