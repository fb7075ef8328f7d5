package effect

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
)

// This file compares which flags the tokens receive. A client token gets the client-visible flags. A scoped token gets the flags in its
// scope and those that they depend on, as evaluator.Live.Filter selects them.

// delivery caches what is needed to compare scopes.
type delivery struct {
	groups   []tokenGroup
	isLoaded bool
	affected []fsm.AffectedFlag
	linked   []string // the affected flags that refer to other items; nil until needed
}

// tokenGroup is the valid tokens of one kind and scope.
type tokenGroup struct {
	kind  model.TokenKind
	scope model.Selector
	flags []string // of a trigger
	names []string
}

// scopedTokens returns the tokens with a scope that were valid in the environment at the write.
func (f *future) scopedTokens() []tokenGroup {
	d := &f.delivery
	if d.isLoaded {
		return d.groups
	}
	byScope, scope := map[string]*tokenGroup{}, f.scope()
	f.state.EachToken(func(t *fsm.Token) {
		isValid := (!f.isPast || t.CreatedAt <= f.start) && (t.RevokedAt == 0 || t.RevokedAt > f.start) &&
			(t.Expires == 0 || t.Expires > f.start)
		if len(t.Scope) == 0 || !isValid || t.Tenant != scope.Tenant || !t.Covers(scope.Environment) ||
			t.Kind != model.TokenServer && t.Kind != model.TokenClient && t.Kind != model.TokenTrigger {
			return
		}
		name := fmt.Sprint(t.Kind, t.Scope.Canonical(), t.Flags)
		if byScope[name] == nil {
			byScope[name] = &tokenGroup{kind: t.Kind, scope: slices.Sorted(slices.Values(t.Scope)), flags: t.Flags}
		}
		byScope[name].names = appendOnce(byScope[name].names, choose(t.Name != "", t.Name, t.ID))
	})
	for _, name := range slices.Sorted(maps.Keys(byScope)) {
		slices.Sort(byScope[name].names)
		d.groups = append(d.groups, *byScope[name])
	}
	d.isLoaded = true
	return d.groups
}

// mayChangeDelivery reports whether a write changed the owner or the references of a flag, and a scope can depend on that.
func (f *future) mayChangeDelivery(write *fsm.WriteEffect, key string) bool {
	if len(f.scopedTokens()) == 0 { // a large write then need not be decoded
		return false
	}
	was, is := write.Before.Flag(key).Definition.WithoutDisabledRules(), write.After.Flag(key).Definition.WithoutDisabledRules()
	return was != nil && is != nil &&
		(was.Owner != is.Owner || !slices.Equal(appendNodes(nil, was.References()), appendNodes(nil, is.References())))
}

// deliveryRows states which tokens gain or lose a flag, or the flags that it depends on. p may be nil.
func (f *future) deliveryRows(d *describer, p *pending, key string, hasDependencies bool) (rows []Row, complete bool) {
	was, is := effectiveFlag(d.write.Before, key), effectiveFlag(d.write.After, key)
	isServed := was != nil && is != nil && !was.Archived && !is.Archived
	if isServed && was.ClientVisible != is.ClientVisible {
		rows = append(rows, deliveryRow("client tokens", is.ClientVisible, "get the flag"))
	}
	isMoved := isServed && was.Owner != is.Owner
	if !isMoved && !hasDependencies || len(f.scopedTokens()) == 0 {
		return rows, true
	}
	c := d.comparison()
	usedBefore, usedAfter := c.before.servedWith(key), c.after.servedWith(key)
	var candidates []string
	for _, node := range without(slices.Concat(usedBefore, usedAfter), nil) {
		flag, isFlag := splitNode(node)
		if isFlag && (isMoved || flag != key && slices.Contains(usedBefore, node) != slices.Contains(usedAfter, node)) {
			candidates = append(candidates, flag)
		}
	}
	slices.Sort(candidates)
	changes, complete := f.scopeChanges(c, p, key, candidates)
	return append(rows, changes...), complete
}

func deliveryRow(tokens string, isGain bool, predicate string) Row {
	predicate = choose(isGain, "now ", "no longer ") + predicate
	return Row{
		Who:      tokens,
		Before:   choose(isGain, "no access", "access"),
		After:    predicate,
		Sentence: upperFirst(tokens) + " " + predicate + ".",
	}
}

// scopeChanges returns a row for each group of tokens that gains or loses some of the candidates through the flag key.
func (f *future) scopeChanges(c *comparison, p *pending, key string, candidates []string) (rows []Row, complete bool) {
	if len(candidates) == 0 {
		return nil, true
	}
	holders := map[string][2][]holder{}
	for _, flag := range append([]string{key}, candidates...) {
		roots := f.possibleHolders(p, key, flag)
		if !f.spend(len(roots) / 5) {
			return nil, false
		}
		holders[flag] = [2][]holder{c.before.holdersOf(flag, roots), c.after.holdersOf(flag, roots)}
	}
	for _, g := range f.scopedTokens() {
		if !g.selects(holders[key][beforeSide]) && !g.selects(holders[key][afterSide]) {
			continue
		}
		var gained, lost []string
		for _, flag := range candidates {
			was, is := effectiveFlag(c.before.view, flag), effectiveFlag(c.after.view, flag)
			if was == nil || is == nil || was.Archived || is.Archived ||
				g.kind == model.TokenClient && !(was.ClientVisible && is.ClientVisible) {
				continue // the rows of that flag cover these tokens
			}
			had, has := g.selects(holders[flag][beforeSide]), g.selects(holders[flag][afterSide])
			if g.kind == model.TokenTrigger {
				isNamed := flag == key && slices.Contains(g.flags, flag)
				had, has = isNamed && g.scope.Matches(flag, was.Owner), isNamed && g.scope.Matches(flag, is.Owner)
			}
			if had && !has {
				lost = append(lost, flag)
			} else if has && !had {
				gained = append(gained, flag)
			}
		}
		if len(lost) > 0 {
			rows = append(rows, g.changeRow(false, key, lost))
		}
		if len(gained) > 0 {
			rows = append(rows, g.changeRow(true, key, gained))
		}
	}
	return rows, true
}

// possibleHolders returns the flags that may be or depend on a flag, on either side.
func (f *future) possibleHolders(p *pending, key, flag string) []string {
	d, write := &f.delivery, f.present.write
	if d.linked == nil {
		d.linked = []string{}
		for _, a := range d.affected {
			if len(f.referencesOf(itemnode.Flag(a.Key))) > 0 {
				d.linked = append(d.linked, a.Key)
			}
		}
	}
	roots := slices.Concat([]string{key, flag}, d.linked, slices.Collect(write.Dependents(itemnode.Flag(key), itemnode.Flag(flag))))
	if p != nil {
		roots = append(roots, p.flags...)
	}
	return without(roots, nil)
}

// holder is a flag whose scope brings another flag, or itself, to a token.
type holder struct{ key, owner string }

func (s *side) holdersOf(flag string, roots []string) (holders []holder) {
	for _, root := range roots {
		if slices.Contains(s.servedWith(root), itemnode.Flag(flag)) {
			holders = append(holders, holder{root, s.view.Flag(root).Definition.Owner})
		}
	}
	return holders
}

// servedWith returns the nodes that a token receives with a flag, including the flag. A killed or archived flag depends on nothing.
func (s *side) servedWith(key string) []string {
	if nodes, ok := s.served[key]; ok || s.view.Flag(key).Definition == nil {
		return nodes
	}
	next := func(node string) []string {
		key, isFlag := splitNode(node)
		if !isFlag {
			return appendNodes(nil, s.segment(key).references())
		}
		if f := effectiveFlag(s.view, key); f != nil && !f.Archived {
			return appendNodes(nil, f.References())
		}
		return nil
	}
	return memoize(&s.served, key, nil, func() []string { return slices.Collect(maps.Keys(reachable([]string{itemnode.Flag(key)}, next))) })
}

func (g tokenGroup) selects(holders []holder) bool {
	return slices.ContainsFunc(holders, func(h holder) bool { return g.scope.Matches(h.key, h.owner) })
}

// changeRow returns a row such as "Token `shop` (scope `owner:payments`) no longer gets the flag."
func (g tokenGroup) changeRow(isGain bool, key string, flags []string) Row {
	var objects []string
	if slices.Contains(flags, key) {
		objects = []string{"the flag"}
	}
	if others := without(flags, []string{key}); len(others) > 0 {
		objects = append(objects, english.PluralWord(len(others), "flag ", "flags ")+quoteList(others, "and"))
	}
	subject, verb := english.PluralWord(len(g.names), "token", "tokens"), english.PluralWord(len(g.names), "gets", "get")
	if g.kind == model.TokenTrigger {
		subject, verb = english.PluralWord(len(g.names), "trigger", "triggers"), english.PluralWord(len(g.names), "acts on", "act on")
	}
	return deliveryRow(fmt.Sprintf("%s %s (scope %s)", subject, quoteList(g.names, "and"), quoteList(g.scope, "or")),
		isGain, verb+" "+strings.Join(objects, " and "))
}
