package effect

import (
	"slices"
	"unicode/utf8"
)

// maxTitleRunes limits a title. A longer one is replaced and not cut, because its end has the exceptions.
const maxTitleRunes = 100

// action is a row in the imperative. The flag's key belongs between its parts, as in "turn" KEY " off for everyone".
type action struct {
	verb, complement string
}

// actionOf words a claim for a title. It counts users' keys instead of naming them, because chat channels show titles.
func (d *difference) actionOf(c *claim) action {
	counting := *d
	counting.countsKeys = true
	users, unless := counting.usersOf(c), counting.allExceptionsText(c)
	who := users.subject() + users.proviso + unless
	if len(c.after.ranges) > 1 {
		list := d.namedShares(c.after, c.before)
		if len(list) != 1 || list[0].result.value != "true" || users.keys != nil {
			return action{"set", " to " + d.changedServeText(c.after, c.before) + " for " + who}
		}
		shrinks := c.before != nil && c.before.sizeOf(list[0].result) > list[0].size
		who = choose(users.subject() == everyone, "users"+unless, who)
		return action{choose(shrinks, "reduce", "release"), " to " + percentText(list[0].size) + " of " + who}
	}
	served := c.after.ranges[0].result
	limit := ifTrue(served.variant != "" || who != everyone, " for "+who)
	switch {
	case len(c.editedFields()) > 0:
		return action{"change the value of", limit}
	case served.variant != "" && served.value == "true":
		return action{"release", " to " + who}
	case served.variant != "" && served.value == "false":
		return action{"turn", " off" + limit}
	}
	return action{"set", " to " + d.resultText(served) + limit}
}

// Title returns a title for a change request, such as "Release chat to everyone". It is built from the rows, so it claims no more than
// they do. It names no time, because it is stored and read in other time zones. It returns "" unless the results of exactly one written
// flag change.
func (e *Effect) Title() string {
	written := slices.DeleteFunc(slices.Clone(e.Flags), func(f Flag) bool { return !f.Written })
	if len(written) != 1 {
		return ""
	}
	f := written[0]
	rows := slices.DeleteFunc(slices.Clone(f.Rows), func(r Row) bool { return r.claim == nil || r.isRepeat })
	if len(rows) == 0 {
		return ""
	}
	general := "Change what " + f.Key + " serves"
	var parts []string
	for i, r := range rows {
		hasOwnEvent := r.Event != "" && r.Event != ifResumed // a title outlasts the hold
		if hasOwnEvent || !r.Start.Equal(rows[0].Start) {
			return general
		}
		limit := ifTrue(r.isTemporary, " for a limited time")
		parts = append(parts, r.action.verb+" "+choose(i == 0, f.Key, "it")+r.action.complement+limit)
	}
	title := upperFirst(Plain(joinFirst(parts, "and")))
	return choose(e.Complete && utf8.RuneCountInString(title) <= maxTitleRunes, title, general)
}
