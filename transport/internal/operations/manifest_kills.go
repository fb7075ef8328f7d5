package operations

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// skipKilledFlags removes the deletions of killed flags, and of the items that those flags refer to. Without its flag, an application
// would serve the default in its code. It returns a warning for each removed deletion.
func skipKilledFlags(env *fsm.Environment, commands []fsm.Command) ([]fsm.Command, []*hoistv1.ManifestWarning) {
	if !slices.ContainsFunc(commands, func(c fsm.Command) bool {
		del, ok := c.(fsm.DeleteFlag)
		return ok && model.Killed(env.Overrides(del.Key))
	}) {
		return commands, nil
	}
	deleted := map[string]bool{}
	for _, c := range commands {
		switch c.(type) {
		case fsm.DeleteFlag, fsm.DeleteSegment:
			deleted[targetNode(c)] = true
		}
	}
	keptFor := map[string]string{} // by node: the killed flag that keeps it, or ""
	var findKilled func(node string) string
	findKilled = func(node string) string {
		if killed, known := keptFor[node]; known || !deleted[node] {
			return killed
		}
		keptFor[node] = "" // the references of archived flags may have cycles
		kind, key, _ := strings.Cut(node, "/")
		if kind == string(model.ObjectFlag) && model.Killed(env.Overrides(key)) {
			keptFor[node] = key
			return key
		}
		for _, referrer := range env.Referrers(model.ObjectKind(kind), key) {
			if killed := findKilled(referrer); killed != "" {
				keptFor[node] = killed
				break
			}
		}
		return keptFor[node]
	}
	var warnings []*hoistv1.ManifestWarning
	commands = slices.DeleteFunc(commands, func(c fsm.Command) bool {
		killed := findKilled(targetNode(c))
		if killed == "" {
			return false
		}
		t := fsm.TargetOf(c)
		text := fmt.Sprintf("%s %s is not pruned, because the killed flag %s depends on it", t.Object, t.Key, killed)
		if t.Object == model.ObjectFlag && t.Key == killed {
			text = fmt.Sprintf(
				"flag %s is not pruned, because it is killed; when no application uses it, run: hoist flag delete %[1]s -e %s",
				killed, env.Key())
		}
		warnings = append(warnings, &hoistv1.ManifestWarning{Flag: killed, Kind: "killed", Message: text})
		return true
	})
	return commands, warnings
}

func targetNode(c fsm.Command) string {
	t := fsm.TargetOf(c)
	return string(t.Object) + "/" + t.Key
}

// prunedFlagsAlone reports whether an apply may have deleted flags, and no other write lies between the two environments.
func (w *checkedWrite) prunedFlagsAlone(before, after *fsm.Environment) bool {
	if !w.request.prunesFlags || after.Revision() != w.Receipt.GetRevision() {
		return false
	}
	return slices.Equal(fsm.EffectBetween(before, after).WrittenNodes(), after.EffectAt(after.Revision()).WrittenNodes())
}
