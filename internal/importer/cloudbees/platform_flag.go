package cloudbees

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/manifest"
)

// addPlatformFlags adds a flag for each name under which a platform evaluates an experiment.
func (im *importer) addPlatformFlags() {
	built, fileByKey := map[string]*evaluator.Flag{}, map[string]string{} // the keys of fileByKey are in lower case
	for _, f := range im.out.Content.Flags {
		built[f.Key] = f
	}
	for x, key := range im.keys {
		fileByKey[strings.ToLower(key)] = x.file
	}
	for _, x := range im.experiments {
		f, names := built[im.keys[x]], []string{x.flag}
		if f == nil || x.hasErrors || x.archived {
			continue
		}
		for _, p := range x.platforms {
			if p.flag == "" || slices.Contains(names, p.flag) {
				continue
			}
			names = append(names, p.flag)
			key := toKey(p.flag)
			if file, isTaken := fileByKey[strings.ToLower(key)]; isTaken {
				im.report(x.file, p.at, manifest.SeverityError, "duplicate",
					fmt.Sprintf("flag %q of platform %s is also described in %s (rename one of the two)", p.flag, p.name, file))
				continue
			}
			fileByKey[strings.ToLower(key)] = x.file
			im.out.Content.Flags = append(im.out.Content.Flags, newPlatformFlag(f, key, p.flag))
		}
	}
}

// newPlatformFlag returns a flag that serves what f serves. It has no targeting of its own, so it follows each edit, rollout and kill of f.
func newPlatformFlag(f *evaluator.Flag, key, name string) *evaluator.Flag {
	alias := &evaluator.Flag{Key: key, Type: f.Type, Enabled: true, Default: &evaluator.Serve{Variant: inCode},
		Description: "Serves what " + f.Key + " serves.", Annotations: map[string]string{annotationAliasOf: f.Key}}
	if key != name {
		alias.Annotations[annotationName] = name
	}
	for i, v := range f.Variants {
		if v.Value == nil {
			continue
		}
		serves := evaluator.Clause{Operator: evaluator.OpPrerequisite, Attribute: f.Key, Values: []evaluator.Value{evaluator.String(v.Key)}}
		alias.Variants = append(alias.Variants, v)
		alias.Rules = append(alias.Rules,
			evaluator.Rule{ID: fmt.Sprint("c", i+1), If: []evaluator.Clause{serves}, Then: evaluator.Serve{Variant: v.Key}})
	}
	alias.Variants = append(alias.Variants, evaluator.Variant{Key: inCode})
	return alias
}
