package clustercmd

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/restore"
)

// recoverOptions holds the options of "hoist cluster recover".
type recoverOptions struct {
	cluster.RecoverOptions
	dataDir string
	compare []string
	force   bool
	yes     bool
}

// repairsDefect reports whether the options can recover a directory that cannot be replayed as it is.
func (r recoverOptions) repairsDefect() bool { return r.StopBefore > 0 || r.RecomputeHash }

// forcedCommand returns the command that performs the recovery.
func (r recoverOptions) forcedCommand() string {
	text := "hoist cluster recover --data-dir " + r.dataDir + " --force-new-cluster"
	if r.StopBefore > 0 {
		text += fmt.Sprint(" --stop-before ", r.StopBefore)
	} else if r.Freeze {
		text += " --freeze"
	}
	if r.RecomputeHash {
		text += " --recompute-hash"
	}
	for _, kill := range r.Kills {
		text += " --kill " + killName(kill)
	}
	return text
}

// parseKill parses a value of --kill. ok is false if it is not of the form [TENANT/]ENV/KEY.
func parseKill(name string) (kill fsm.Kill, ok bool) {
	parts := strings.Split(name, "/")
	if len(parts) == 2 {
		parts = slices.Insert(parts, 0, fsm.DefaultTenant)
	}
	if len(parts) != 3 || slices.Contains(parts, "") {
		return kill, false
	}
	return fsm.Kill{Scope: model.Scope{Tenant: parts[0], Environment: parts[1]}, Key: parts[2], Reason: "killed in a recovery"}, true
}

// killName is the inverse of parseKill.
func killName(kill fsm.Kill) string {
	if kill.Tenant == fsm.DefaultTenant {
		return kill.Environment + "/" + kill.Key
	}
	return kill.Tenant + "/" + kill.Environment + "/" + kill.Key
}

// showKills lists the kills of --kill as part of the report.
func showKills(a *command.App, outcome string, kills []fsm.Kill) {
	for _, kill := range kills {
		a.Print("%s: %s\n", outcome, killName(kill))
	}
}

func clusterRecoverCommand(a *command.App) *cobra.Command {
	r := recoverOptions{}
	var kills []string
	c := &cobra.Command{
		Use:         "recover",
		Annotations: command.Subject("DIR", "data-dir"),
		Short:       "Start a new cluster from one server, after permanent quorum loss or a defect",
		Long: `Turn a surviving server into a new cluster after a majority of the servers is permanently lost. The command works on the data directory of a
stopped server. Without --force-new-cluster it changes nothing: it shows each survivor's log and the possible data loss, and recommends one.
It also lists the work that would resume or is overdue.

Kills and token revocations that the survivor has missed are lost. Name the flags that must be off with --kill, so that the new cluster
never serves them on, and repeat the rest afterwards. The audit log records the recovery and its kills.

The survivor becomes the only server of a cluster with a new ID. Empty the data directories of all other servers, or keep those servers from
starting: a majority that returns with its data forms a second cluster, which accepts writes. Empty servers join with --join, before or
after the recovery. See docs/operations/quorum-loss.md.

If a defect of hoist stops all servers at the same revision, --stop-before discards the log from that revision on. The command lists the
discarded writes. It keeps their kills, disables, token revocations and other mitigations, and names each that it cannot keep. The new
cluster starts frozen. See docs/operations/runbooks.md.`,
		Example: `  hoist cluster recover --data-dir /var/lib/hoist --compare /mnt/node-2/hoist
  hoist cluster recover --data-dir /var/lib/hoist --force-new-cluster --freeze --kill production/checkout
  hoist cluster recover --data-dir /var/lib/hoist --stop-before 4711`,
		Args: command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("stop-before") && r.StopBefore == 0 {
				return failure.Usage(cmd, "invalid --stop-before 0: expected the first revision to discard")
			}
			for _, name := range kills {
				kill, ok := parseKill(name)
				if !ok {
					return failure.Usage(cmd, "invalid --kill %q: expected ENV/KEY or TENANT/ENV/KEY, such as production/checkout", name)
				}
				if !slices.Contains(r.Kills, kill) {
					r.Kills = append(r.Kills, kill)
				}
			}
			r.Freeze = r.Freeze || r.StopBefore > 0
			return recoverCluster(a, cmd, r)
		},
	}
	f := c.Flags()
	f.StringVar(&r.dataDir, "data-dir", "./hoist-data", "data directory of the survivor")
	f.StringSliceVar(&r.compare, "compare", nil, "data directories of other survivors, or copies of them")
	f.BoolVar(&r.force, "force-new-cluster", false, "perform the recovery; without this option the command only reports")
	f.BoolVar(&r.Freeze, "freeze", false, freezeHelp)
	f.StringSliceVar(&kills, "kill", nil, "kill these `flags` in the recovered state, each as ENV/KEY or TENANT/ENV/KEY")
	f.Uint64Var(&r.StopBefore, "stop-before", 0, "discard the log from this `revision` on, except its mitigations; implies --freeze")
	f.BoolVar(&r.RecomputeHash, "recompute-hash", false, "accept snapshots whose content does not match their hash, and compute it again")
	f.BoolVar(&r.yes, "yes", false, "skip the confirmation prompt")
	return c
}

// recoverCluster inspects all survivors and prints their logs. It modifies only the directory of --data-dir, and only with
// --force-new-cluster. It fails if any directory has a problem, unless the options are meant to repair one.
func recoverCluster(a *command.App, cmd *cobra.Command, r recoverOptions) error {
	var inspections []*cluster.Inspection
	for _, dir := range append([]string{r.dataDir}, r.compare...) {
		inspection, err := cluster.Inspect(dir)
		if err != nil {
			return dataDirFailure(err)
		}
		for _, f := range inspection.Findings {
			if f.Severity == cluster.SeverityProblem && (!r.repairsDefect() || inspection.State == nil) {
				return failure.New(f.Fix, "%s: %s", dir, f.What)
			}
		}
		inspections = append(inspections, inspection)
	}
	// The recommendation is only advice: --force-new-cluster recovers the given directory even if another has a newer log.
	best := showRecoveryCandidates(a, inspections)
	showUncertainEntries(a, inspections[0], r.StopBefore)
	showMissedWrites(a, inspections[0])
	if err := showRecoveryPreview(a, r, inspections[0], best); err != nil {
		return err
	}
	switch {
	case best != inspections[0] && r.force:
		a.Notef("\nwarning: %s has a newer log. Recovering %s loses the writes that only the newer log has.", best.Dir, r.dataDir)
	case best != inspections[0]:
		a.Notef("\n%s has a newer log, with every committed write that survived. Recover that directory instead.", best.Dir)
	case !r.force:
		a.Notef("\nNothing was changed. To continue: %s", r.forcedCommand())
	}
	if !r.force {
		return nil
	}
	question := fmt.Sprintf("Start a new cluster from %s and lose all writes that it lacks?", r.dataDir)
	if r.StopBefore > 0 {
		question = fmt.Sprintf("Start a new cluster from %s and discard the writes from revision %d on?", r.dataDir, r.StopBefore)
	}
	if err := requireConfirmation(a, cmd, r.yes, question); err != nil {
		return err
	}
	result, err := cluster.Recover(r.dataDir, r.RecoverOptions)
	if err != nil {
		return dataDirFailure(err)
	}
	a.Print("server %s is the only member of cluster %s, at revision %d of epoch %s\n",
		result.ServerID, result.ClusterID, result.Revision, result.Epoch)
	showKills(a, "killed", r.Kills)
	a.Notef("start it as before, and the others with empty data directories and --join")
	a.Notef("never let an old server start with its data: wipe its directory, or fence it off from servers, edges and applications")
	if result.Rewind != nil && len(result.Rewind.NotKept) > 0 {
		a.Notef("repeat the kills, disables and revocations among the writes that cannot be kept, which are listed above")
	}
	a.Notef("then repeat the kills and token revocations since %s; edges and SDKs log each kill that they drop",
		inspections[0].Current.UTC().Format(time.RFC3339))
	if r.Freeze {
		showUnfreeze(a, "")
	}
	return nil
}

// showRecoveryPreview lists the effects of recovering a survivor. Lost mitigations are known only if the best survivor is another one.
func showRecoveryPreview(a *command.App, r recoverOptions, survivor, best *cluster.Inspection) error {
	if survivor.State.Epoch() == "" && !r.repairsDefect() {
		return nil // the recovery itself reports a directory without data
	}
	r.DryRun = true
	result, err := cluster.Recover(r.dataDir, r.RecoverOptions)
	if err != nil {
		return dataDirFailure(err)
	}
	showKills(a, "the recovery kills", r.Kills)
	if result.Rewind != nil {
		showRewind(a, result.Rewind, result.State)
		return nil
	}
	var current *fsm.State
	if best.Applied > survivor.Newest() {
		current = best.State
	}
	showPreview(a, result.State, current, restore.Options{Freeze: r.Freeze}, false)
	return nil
}

// showRewind lists the writes that --stop-before discards, and which of their mitigations the recovered state keeps.
func showRewind(a *command.App, r *restore.Rewind, recovered *fsm.State) {
	showList(a, "these writes are discarded", r.Discarded)
	showKept(a, r.Earlier, recovered, r.Later)
	showList(a, "these mitigations are kept too", r.Repeated)
	showList(a, "these writes cannot be kept; repeat any kill, disable or revocation among them", r.NotKept)
	showPreview(a, recovered, r.Later, restore.Options{Freeze: true, KeepMitigations: true}, false)
}

// showRecoveryCandidates lists the survivors and returns the one with the most up-to-date log.
func showRecoveryCandidates(a *command.App, inspections []*cluster.Inspection) (best *cluster.Inspection) {
	v := output.View{Header: []string{"DIRECTORY", "LAST TERM", "LAST INDEX", "APPLIED", "CURRENT AT", "SERVERS"}}
	best = inspections[0]
	for _, i := range inspections {
		if i.MoreUpToDate(best) {
			best = i
		}
		v.Rows = append(v.Rows, []string{i.Dir, fmt.Sprint(i.LastTerm), fmt.Sprint(i.Newest()), fmt.Sprint(i.Applied),
			i.Current.UTC().Format(time.RFC3339), fmt.Sprint(len(i.Servers))})
	}
	output.Table(a.Stdout, v.Header, v.Rows)
	return best
}

// maxShownEntries is the maximum number of unapplied entries that are listed.
const maxShownEntries = 20

// showUncertainEntries prints what is uncertain after a recovery. Entries after the applied revision are stored on this server, but it is
// unknown whether they were committed and acknowledged.
func showUncertainEntries(a *command.App, i *cluster.Inspection, stopBefore uint64) {
	if stopBefore > 0 && stopBefore <= i.Applied+1 { // the recovery commits none of them
		fmt.Fprintln(a.Stdout)
		return
	}
	tail := slices.DeleteFunc(slices.Clone(i.Tail), func(t cluster.TailEntry) bool { return stopBefore > 0 && t.Index >= stopBefore })
	if len(tail) == 0 {
		fmt.Fprintln(a.Stdout, "\nAll entries of its log were applied.")
		return
	}
	a.Print("\n%d entries after revision %d may or may not have been acknowledged; the recovery commits them:\n", len(tail), i.Applied)
	for _, t := range tail[:min(maxShownEntries, len(tail))] {
		a.Print("  %d (term %d) %s %s\n", t.Index, t.Term, t.Verb, t.Actor)
	}
	if omitted := len(tail) - maxShownEntries; omitted > 0 {
		a.Print("  and %d more\n", omitted)
	}
}

// showMissedWrites explains the loss of the writes that only other servers have.
func showMissedWrites(a *command.App, i *cluster.Inspection) {
	a.Print("Writes that the other servers acknowledged after %s without this server are lost.\n", i.Current.UTC().Format(time.RFC3339))
	a.Print("That includes kills, disables and token revocations, which you must repeat. --kill ENV/KEY adds a kill to the recovery.\n")
	a.Print("Wipe or fence the other servers first: a majority that returns with its data forms a second cluster, which accepts writes.\n")
}
