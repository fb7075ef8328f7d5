package coverage

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/valuediff"
)

// maxFields is the number of edited fields above which an object counts as replaced. It keeps the record small.
const maxFields = 50

// objectEdit is the edit of the object that a variant or a config serves.
type objectEdit struct {
	result diagram   // the whole edited object
	users  diagram   // the users who get that result with the request, and the unedited object without it
	fields []diagram // one result for each edited field
}

// objectEdits returns the edits of the objects of a flag, if the rows are compared by field.
func objectEdits(before, after *translator, key string) (edits []objectEdit) {
	was, is := before.translateFlag(key), after.translateFlag(key)
	for _, v := range is.variants {
		if !after.byField || v.Value == nil || v.Value.Kind() != evaluator.KindObject {
			continue
		}
		at := slices.IndexFunc(was.variants, func(old evaluator.Variant) bool { return old.Key == v.Key })
		if at < 0 {
			continue
		}
		fields := valuediff.Fields(was.variants[at].Value, v.Value)
		if len(fields) == 0 || len(fields) > maxFields {
			continue
		}
		edit := objectEdit{result: after.result(v.Key, v.Value)}
		hadVariant := after.combine(agreeing, was.results, after.result(v.Key, was.variants[at].Value))
		edit.users = after.combine(where, after.combine(agreeing, is.results, edit.result), hadVariant)
		for _, f := range fields {
			edit.fields = append(edit.fields, after.leaf(shortened(v.Key+" "+f.Path+"="+f.After)))
		}
		edits = append(edits, edit)
	}
	return edits
}
