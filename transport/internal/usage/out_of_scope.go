package usage

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// maxOutOfScope is the number of keys that the gap of noteOutOfScope names.
const maxOutOfScope = 20

// noteOutOfScope adds a gap for the flags that unknownKeys omits although applications did not find them after their creation, if the scope
// of an SDK key can explain that. Counts do not record their token, so the cause is not certain.
func (v view) noteOutOfScope(c *hoistv1.UsageCoverage, state *fsm.State) {
	var found []string
	for _, key := range v.keysOf(kindUnknown) {
		flag, exists := v.env.Flag(key.name)
		if !exists {
			continue
		}
		created, names := creationTime(v.env, flag)/1000, map[string]bool{}
		for _, cell := range v.records[key].cells {
			if a := v.applications[cell.application]; int64(cell.last) >= created && (!a.ClientToken || v.isClientVisible(key.name)) {
				names[a.Name] = true
			}
		}
		if len(names) > 0 && v.isOutsideSomeScope(state, flag) {
			found = append(found, fmt.Sprintf("%s (%s)", key.name, strings.Join(slices.Sorted(maps.Keys(names)), ", ")))
		}
	}
	if len(found) == 0 {
		return
	}
	list := strings.Join(found[:min(len(found), maxOutOfScope)], ", ")
	if len(found) > maxOutOfScope {
		list += ", …"
	}
	addGap(c, gapScope, "", nil, "applications got FLAG_NOT_FOUND for %s, "+
		"probably because of the scope of their SDK key; the list omits %s", english.Plural(len(found), "existing flag", ""), list)
}

// creationTime returns when a flag was created, in unix ms, or 0 if that version is no longer retained.
func creationTime(env *fsm.Environment, flag *fsm.FlagRecord) int64 {
	for _, version := range env.History(model.ObjectFlag, flag.Key) {
		if version.Revision == flag.Created {
			return version.At
		}
	}
	return 0
}

// isOutsideSomeScope reports whether the environment has an SDK key, even an ended one, whose scope does not match the flag.
func (v view) isOutsideSomeScope(state *fsm.State, flag *fsm.FlagRecord) (outside bool) {
	owner := flag.Flag().Owner
	state.EachToken(func(t *fsm.Token) {
		if (t.Kind == model.TokenServer || t.Kind == model.TokenClient) && t.Tenant == v.env.Tenant() && t.Covers(v.env.Key()) {
			outside = outside || !t.Scope.Matches(flag.Key, owner)
		}
	})
	return outside
}
