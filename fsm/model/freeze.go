package model

import (
	"cmp"
	"fmt"
)

// Frozen describes a freeze: its scope, author, reason and end. It is immutable.
type Frozen struct {
	Of     FreezeOf   `json:"of,omitempty"`   // empty: the environment
	Flag   string     `json:"flag,omitempty"` // with OfFlag
	Kind   FreezeKind `json:"kind,omitempty"` // empty: an incident
	Reason string     `json:"reason"`
	By     Actor      `json:"by"`
	Since  int64      `json:"since"`          // leader time, unix ms
	Until  int64      `json:"until,omitzero"` // leader time; 0: until it is lifted manually

	// PassesEnds is set if the freeze delays neither planned ends nor steps that only move users to the off variant. It is not set for the
	// freeze of a restore, or for one from before state version 15.
	PassesEnds bool `json:"passesEnds,omitzero"`
}

// FreezeOf is the scope of a freeze. A freeze of a tenant or the cluster is stored in each affected environment.
type FreezeOf string

// The scopes of a freeze.
const (
	OfEnvironment FreezeOf = ""
	OfFlag        FreezeOf = "flag"
	OfTenant      FreezeOf = "tenant"
	OfCluster     FreezeOf = "cluster"
)

// FreezeKind is what a freeze is for.
type FreezeKind string

// The kinds of freezes. Only an error budget starts and ends a FreezeBudget; see Budget.
const (
	FreezeIncident FreezeKind = ""
	FreezeWindow   FreezeKind = "window"
	FreezeBudget   FreezeKind = "budget"
)

// Covers reports whether the freeze applies to a flag. An empty flag means the environment as a whole.
func (f *Frozen) Covers(flag string) bool { return f.Of != OfFlag || flag != "" && f.Flag == flag }

// Same reports whether two freezes have the same scope, so that one unfreeze ends both. Budget freezes are separate from the other kinds.
func (f *Frozen) Same(o *Frozen) bool {
	return f.Of == o.Of && f.Flag == o.Flag && (f.Kind == FreezeBudget) == (o.Kind == FreezeBudget)
}

// OrderFreezes puts the freeze that ends last first.
func OrderFreezes(a, b *Frozen) int {
	open := func(f *Frozen) int64 { return f.Until - 1 } // 0, no end, becomes the largest uint64 below
	return cmp.Or(cmp.Compare(uint64(open(b)), uint64(open(a))), cmp.Compare(a.Of, b.Of),
		cmp.Compare(a.Flag, b.Flag), cmp.Compare(a.Kind, b.Kind),
		cmp.Compare(a.Since, b.Since), cmp.Compare(a.By.ID, b.By.ID), cmp.Compare(a.By.Token, b.By.Token))
}

// ScopeText names what is frozen, for messages.
func (f *Frozen) ScopeText() string {
	if f.Of == OfFlag {
		return fmt.Sprintf("flag %q", f.Flag)
	}
	return cmp.Or(string(f.Of), "environment")
}

// UnfreezeCommand is the command that ends the freeze.
func (f *Frozen) UnfreezeCommand() string {
	switch {
	case f.Kind == FreezeBudget:
		return "hoist env budget --remove"
	case f.Of == OfFlag:
		return "hoist env unfreeze --flag " + f.Flag
	case f.Of != OfEnvironment:
		return "hoist env unfreeze --whole " + string(f.Of)
	}
	return "hoist env unfreeze"
}
