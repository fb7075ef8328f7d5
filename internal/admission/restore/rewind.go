package restore

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
)

// Rewind describes a recovery that stops before a revision of the log. The entries from that revision on are replayed as far as possible,
// and their result takes the role that the current state has in a restore: its mitigations are kept.
type Rewind struct {
	Earlier *fsm.State // the state before the revision
	Later   *fsm.State // the state after the whole log, without the entries that cannot be applied

	// Each list has one line of text for each write. Amend completes Repeated and NotKept.
	Discarded []string // the writes that changed something, and those that cannot be applied
	Repeated  []string // mitigations that Later lacks, and that are kept nevertheless
	NotKept   []string // writes that are or may be mitigations, and that Compare cannot list as lost

	skipped  []loggedWrite // the entries that cannot be applied
	switches []loggedSwitch
}

// loggedWrite is a discarded log entry. proposal is nil if the entry cannot be decoded.
type loggedWrite struct {
	line     string
	proposal *fsm.Proposal
}

// loggedSwitch is a discarded kill or disable.
type loggedSwitch struct {
	line    string
	command fsm.Command
}

// NewRewind returns the description of a recovery that has discarded no entry yet.
func NewRewind(earlier *fsm.State) *Rewind { return &Rewind{Earlier: earlier, Later: earlier} }

// maxListedEvents is the number of audit events up to which a write is listed by its events.
const maxListedEvents = 20

// AddApplied records a discarded entry that was applied to Later, with its outcome and the resulting state.
func (r *Rewind) AddApplied(index uint64, data []byte, outcome fsm.Outcome, after *fsm.State) {
	from, _ := r.Later.AuditHead()
	to, _ := after.AuditHead()
	r.Later = after
	if outcome.Err != nil && len(r.skipped) > 0 { // the write may depend on a skipped entry
		r.NotKept = append(r.NotKept, describeEntry(index, data).line+": "+outcome.Err.Error())
	}
	if to-from > maxListedEvents {
		r.Discarded = append(r.Discarded, fmt.Sprintf("%s (%d changes)", describeEntry(index, data).line, to-from))
	}
	for _, e := range after.Audit(from, int(to-from)) {
		object := strings.Replace(e.Target, "/", " ", 1)
		if e.Environment != "" {
			object += " in " + e.Tenant + "/" + e.Environment
		}
		line := writeText(index, e.At, e.Actor, e.Verb, object)
		if to-from <= maxListedEvents {
			r.Discarded = append(r.Discarded, line)
		}
		scope, key := model.Scope{Tenant: e.Tenant, Environment: e.Environment}, strings.TrimPrefix(e.Target, itemnode.FlagPrefix)
		for _, c := range []fsm.Command{
			fsm.Kill{Scope: scope, Key: key, Reason: keptReason("killed by "+actorText(e.Actor), e.Reason)},
			fsm.SetEnabled{Scope: scope, Key: key},
		} {
			if c.Verb() == e.Verb {
				r.switches = append(r.switches, loggedSwitch{line, c})
			}
		}
	}
}

// AddSkipped records a discarded entry that cannot be applied. after is Later at the entry's revision.
func (r *Rewind) AddSkipped(index uint64, data []byte, after *fsm.State) {
	write := describeEntry(index, data)
	r.Later, r.skipped, r.Discarded = after, append(r.skipped, write), append(r.Discarded, write.line+" (cannot be applied)")
}

// Amend returns the state with which the recovered cluster starts: frozen, and with the mitigations of the discarded entries. base is
// Earlier with its new epoch, and now is in unix ms. No mitigation is required, because it may trigger the same defect again. Only kills,
// which an operator has named, are.
func (r *Rewind) Amend(base *fsm.State, revision uint64, now int64, kills ...fsm.Command) (*fsm.State, error) {
	commands := slices.Concat(keptBindings(base, r.Later), allMitigations(base, r.Later, now), r.switchesOfDeletedFlags())
	bounds := make([][2]int, len(r.skipped)) // the commands of each skipped entry
	for i, write := range r.skipped {
		bounds[i][0] = len(commands)
		if simulated := simulate(r.Earlier, write.proposal); simulated != nil {
			commands = append(commands, slices.Concat(allMitigations(base, simulated, now), keptCuts(base, simulated))...)
		} else {
			r.NotKept = append(r.NotKept, write.line+": it cannot be applied")
		}
		bounds[i][1] = len(commands)
	}
	cause := Cause{recoveryActor, "cluster.recover", fmt.Sprintf("the cluster was recovered to the state before revision %d", revision),
		time.UnixMilli(r.Earlier.Now())}
	amended, outcomes, err := amendKeepingCuts(base, r.Later, cause, commands, append(slices.Clip(kills), cause.freeze(base)), now)
	if err != nil {
		return nil, err
	}
	for i, write := range r.skipped {
		own := outcomes[bounds[i][0]:bounds[i][1]]
		if failed := slices.IndexFunc(own, func(o fsm.Outcome) bool { return o.Err != nil }); failed >= 0 {
			r.NotKept = append(r.NotKept, write.line+": "+own[failed].Err.Error())
		} else if len(own) > 0 {
			r.Repeated = append(r.Repeated, write.line)
		}
	}
	r.checkSwitches(amended)
	return amended, nil
}

func allMitigations(earlier, later *fsm.State, now int64) []fsm.Command {
	return slices.Concat(keptMitigations(earlier, later, now), keptKills(earlier, later))
}

// switchesOfDeletedFlags returns the kills and disables of flags that were deleted afterwards, and that the recovery brings back.
func (r *Rewind) switchesOfDeletedFlags() (commands []fsm.Command) {
	for _, s := range r.switches {
		if findFlag(r.Later, s.command) == nil && findFlag(r.Earlier, s.command) != nil {
			commands = append(commands, s.command)
		}
	}
	return commands
}

// checkSwitches lists the kills and disables that Compare does not see: those of deleted flags, and disables of flags that are discarded.
func (r *Rewind) checkSwitches(amended *fsm.State) {
	for _, s := range r.switches {
		_, isKill := s.command.(fsm.Kill)
		flag, deleted := findFlag(amended, s.command), findFlag(r.Later, s.command) == nil
		t := fsm.TargetOf(s.command)
		env, _ := amended.Environment(t.Tenant, t.Environment)
		switch {
		case flag == nil && (deleted || !isKill):
			r.NotKept = append(r.NotKept, s.line+": the flag is not in the earlier state")
		case !deleted:
		case !flag.Flag().Enabled || model.Killed(env.Overrides(t.Key)):
			r.Repeated = append(r.Repeated, s.line)
		default:
			r.NotKept = append(r.NotKept, s.line+": it cannot be applied")
		}
	}
}

// findFlag returns the flag on which a command acts, or nil.
func findFlag(s *fsm.State, c fsm.Command) *fsm.FlagRecord {
	t := fsm.TargetOf(c)
	if env, ok := s.Environment(t.Tenant, t.Environment); ok {
		if flag, ok := env.Flag(t.Key); ok {
			return flag
		}
	}
	return nil
}

// simulate returns the state after a proposal, or nil if the proposal is rejected or causes a panic.
func simulate(s *fsm.State, p *fsm.Proposal) (after *fsm.State) {
	if p == nil {
		return nil
	}
	defer func() { _ = recover() }() // the entry is known to trigger a defect, and the caller lists it
	if state, _, err := s.Simulate(p); err == nil {
		return state
	}
	return nil
}

// describeEntry decodes an entry as far as possible.
func describeEntry(index uint64, data []byte) (write loggedWrite) {
	write.line = fmt.Sprintf("revision %d: an entry that cannot be decoded", index)
	defer func() { _ = recover() }() // the defect may be in the decoder
	p, err := fsm.DecodeProposal(data)
	if err != nil {
		return write
	}
	c, err := fsm.DecodeCommand(p.Command)
	if err != nil {
		return write
	}
	return loggedWrite{writeText(index, p.At, p.Actor, c.Verb(), strings.ReplaceAll(fsm.TargetOf(c).String(), `"`, "")), p}
}

func writeText(index uint64, at int64, by model.Actor, verb, object string) string {
	return fmt.Sprintf("revision %d: %s of %s, by %s at %s", index, verb, object, actorText(by), timeText(at))
}
