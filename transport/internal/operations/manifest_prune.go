package operations

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/drift"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// A prune keeps the flags that applications still need. Without its flag, an application would serve the default in its code.

// skipKilledFlags removes the deletions of killed flags, and returns a warning for each removed deletion.
func skipKilledFlags(env *fsm.Environment, commands []fsm.Command) ([]fsm.Command, []*hoistv1.ManifestWarning) {
	warnings := map[string]string{}
	for _, key := range deletedFlags(commands) {
		if model.Killed(env.Overrides(key)) {
			warnings[key] = fmt.Sprintf(
				"flag %s is not pruned, because it is killed; when no application uses it, run: hoist flag delete %[1]s -e %s",
				key, env.Key())
		}
	}
	return skipDeletions(env, commands, drift.WarningKilled, "killed flag", warnings)
}

// keepFlagsInUse removes from a plan the deletions of the flags whose direct deletion would need a confirmation, because applications
// may still evaluate them. Their records stay, so a later prune deletes them.
func (m Manifests) keepFlagsInUse(ctx context.Context, p *filesPlan) {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	warnings := m.checker.Impact.FlagsInUse(ctx, p.env, "deleting it", deletedFlags(p.commands))
	for key, use := range warnings {
		warnings[key] = fmt.Sprintf("%s; the flag is kept, and a later apply prunes it once it is known to be unused; "+
			"to delete it now, run: hoist flag delete %s -e %s --yes", use, key, p.env.Key())
	}
	commands, kept := skipDeletions(p.env, p.commands, drift.WarningInUse, "flag", warnings)
	p.commands, p.unpruned = commands, append(p.unpruned, kept...)
}

// archivedFlagsInUse returns by node why the flags that merged files would archive are left out. Rejecting the whole apply would also stop
// the disables in the same commit.
func (m Manifests) archivedFlagsInUse(ctx context.Context, p *filesPlan) map[string]string {
	var keys []string
	for _, f := range p.merged.Flags {
		if f.Archived && isServed(p.env, f.Key) {
			keys = append(keys, f.Key)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	reasons := map[string]string{}
	for key, use := range m.checker.Impact.FlagsInUse(ctx, p.env, "archiving it", keys) {
		reasons[string(model.ObjectFlag)+"/"+key] = fmt.Sprintf("%s; to archive it anyway, run: hoist flag archive %s -e %s --yes",
			use, key, p.env.Key())
	}
	return reasons
}

func deletedFlags(commands []fsm.Command) (keys []string) {
	for _, c := range commands {
		if deletion, ok := c.(fsm.DeleteFlag); ok {
			keys = append(keys, deletion.Key)
		}
	}
	return keys
}

// skipDeletions removes the deletions of the flags that have a text, and of the items that those flags refer to. It returns a warning of
// the kind for each removed deletion. noun names such a flag.
func skipDeletions(
	env *fsm.Environment, commands []fsm.Command, kind, noun string, textByFlag map[string]string,
) ([]fsm.Command, []*hoistv1.ManifestWarning) {
	if len(textByFlag) == 0 {
		return commands, nil
	}
	deleted := map[string]bool{}
	for _, c := range commands {
		switch c.(type) {
		case fsm.DeleteFlag, fsm.DeleteSegment:
			deleted[targetNode(c)] = true
		}
	}
	keptFor := map[string]string{} // by node: the flag that keeps it, or ""
	var findKeeper func(node string) string
	findKeeper = func(node string) string {
		if keeper, known := keptFor[node]; known || !deleted[node] {
			return keeper
		}
		keptFor[node] = "" // the references of archived flags may have cycles
		object, key, _ := strings.Cut(node, "/")
		if object == string(model.ObjectFlag) && textByFlag[key] != "" {
			keptFor[node] = key
			return key
		}
		for _, referrer := range env.Referrers(model.ObjectKind(object), key) {
			if keeper := findKeeper(referrer); keeper != "" {
				keptFor[node] = keeper
				break
			}
		}
		return keptFor[node]
	}
	var warnings []*hoistv1.ManifestWarning
	commands = slices.DeleteFunc(commands, func(c fsm.Command) bool {
		keeper := findKeeper(targetNode(c))
		if keeper == "" {
			return false
		}
		t, text := fsm.TargetOf(c), textByFlag[keeper]
		if t.Object != model.ObjectFlag || t.Key != keeper {
			text = fmt.Sprintf("%s %s is not pruned, because the %s %s depends on it", t.Object, t.Key, noun, keeper)
		}
		warnings = append(warnings, &hoistv1.ManifestWarning{Flag: keeper, Item: targetNode(c), Kind: kind, Message: text})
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
