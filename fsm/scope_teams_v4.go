package fsm

import (
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
)

// teamDependenciesV4 is the rule of team approval in state version 4, which remains for replay. It follows only the references in
// definitions. For an editor with a scope, it returns the flags outside the scope, and otherwise those with another owner than the item's.
func (e *Environment) teamDependenciesV4(
	visits visitBudget, scope model.Selector, kind model.ObjectKind, key string,
) (found []teamDependency) {
	queue := e.Referrers(kind, key)
	used := scopeSubject{kind: kind, key: key, owner: e.lastOwner(kind, key)}
	for i := 0; i < len(queue); i++ {
		it, ok := e.itemByNode(queue[i])
		if !ok || !visits.admit(queue[i], used.owner) {
			continue
		}
		name, _, _ := strings.Cut(queue[i], "/")
		x := scopeSubject{kind: model.ObjectKind(name), key: it.Key, owner: it.owner()}
		queue = append(queue, e.Referrers(x.kind, x.key)...)
		foreign := !x.inScope(scope) || len(scope) == 0 && x.owner != "" && x.owner != used.owner
		if foreign && x.kind == model.ObjectFlag && !isArchived(x.kind, it) {
			found = append(found, teamDependency{item: used, flag: x})
		}
	}
	return found
}
