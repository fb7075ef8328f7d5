package operations

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// manifestWarnings describes the changes made since the manifest was last applied, and whether each is kept or overwritten.
func manifestWarnings(env *fsm.Environment, files fsm.Content, overtaken []fsm.OutOfBandWrite) (out []*hoistv1.ManifestWarning) {
	for _, o := range overtaken {
		day := time.UnixMilli(o.At).UTC().Format(time.DateOnly)
		w := &hoistv1.ManifestWarning{Flag: o.Flag, Kind: "overwritten"}
		if o.Kept {
			w.Kind = "kept"
			unserved := ""
			if o.Seat != model.TargetEnabled && slices.ContainsFunc(files.Flags, func(f *evaluator.Flag) bool {
				return f.Key == o.Flag && !f.Enabled && f.Kind != evaluator.KindConfig
			}) {
				unserved = ", but no user gets it, because the files disable the flag"
			}
			w.Message = fmt.Sprintf(
				"%s since %s on %s; this is newer than the files and is kept%s. "+
					"Run \"hoist export -f FOLDER -e %s\" to update the files, or use --force to overwrite it",
				describeServed(o), describeWriter(env, o), day, unserved, env.Key(),
			)
		} else {
			object, did := "flag "+o.Flag, "changed"
			if o.Segment != "" {
				object = "segment " + o.Segment
			}
			if o.Record == nil {
				did = "deleted"
			}
			by := cmp.Or(o.Actor.Email, o.Actor.ID, o.Actor.Owner, "an unknown actor")
			if o.Verb == "guard.revert" {
				did, by = "reverted", "a guard"
			} else if o.Actor.Kind == model.ActorSystem {
				by = "a scheduled change"
			}
			w.Message = fmt.Sprintf("%s was %s by %s on %s, after the files were last applied; the files overwrite it",
				object, did, by, day)
		}
		out = append(out, w)
	}
	return out
}

// describeServed describes the value that a rollout, experiment or schedule wrote.
func describeServed(o fsm.OutOfBandWrite) string {
	rule, isRule := strings.CutPrefix(o.Seat, model.TargetRule)
	switch {
	case o.Seat == model.TargetEnabled:
		return fmt.Sprintf("flag %s is %s", o.Flag, o.Serve)
	case isRule:
		return fmt.Sprintf("rule %s of flag %s serves %s", rule, o.Flag, o.Serve)
	}
	return fmt.Sprintf("flag %s serves %s", o.Flag, o.Serve)
}

// describeWriter describes what wrote a value that is newer than the manifest: a shipped experiment, a completed rollout, or else a
// schedule.
func describeWriter(env *fsm.Environment, o fsm.OutOfBandWrite) string {
	if o.Verb == (fsm.TransitionExperiment{Move: model.ExperimentShip}).Verb() {
		// Archiving moves an experiment's revision, so the match is the one that ran last before the write.
		var shipped *model.Experiment
		for _, x := range env.Experiments() {
			if x.Flag == o.Flag && x.Controls == o.Seat && x.Winner == o.Serve && x.StartedAt <= o.At &&
				(shipped == nil || x.StartedAt > shipped.StartedAt) {
				shipped = x
			}
		}
		if shipped == nil {
			return "an experiment was shipped"
		}
		return fmt.Sprintf("experiment %s was shipped", shipped.Key)
	}
	for _, r := range env.Rollouts() {
		if r.Flag == o.Flag && r.Seat == o.Seat && r.Revision == o.Revision {
			return fmt.Sprintf("rollout %s completed", r.ID)
		}
	}
	return "a schedule wrote it"
}
