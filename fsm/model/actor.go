package model

import (
	"strings"
	"unicode"

	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// Actor identifies the caller of a command: a user and the token that authenticated the request. If authentication is turned off, there is
// no token and the identity is self-declared.
type Actor struct {
	Kind  string `json:"kind"` // user, break-glass, trigger, workload, application, system, anonymous
	ID    string `json:"id,omitempty"`
	Email string `json:"email,omitempty"`
	Token string `json:"token,omitempty"` // id of the token; empty for the system and at an API without tokens
	Owner string `json:"owner,omitempty"` // user whom the token belongs to
}

// The kinds of actors. Only the system actor has permissions by its kind; all others get them from their token.
const (
	ActorSystem     = "system"      // the cluster itself
	ActorUser       = "user"        // a human user
	ActorBreakGlass = "break-glass" // a user of a break-glass token
	ActorTrigger    = "trigger"     // an alerting system with a trigger token
	ActorWorkload   = "workload"    // a pipeline or pod that has signed in with the ID token of its platform
	ActorAnonymous  = "anonymous"   // an unidentified caller

	ActorApplication = "application" // any holder of a server or edge token; it is recorded, but never proposes
)

// SameApprover reports whether two actors count as the same approver. They do if they have the same user ID, or if one owns the token that
// the other used. A second token or a private gateway therefore does not make a second approver.
func SameApprover(a, b Actor) bool {
	// The ID of a workload names one run, and all runs of a binding count as one.
	if a.Kind == ActorWorkload || b.Kind == ActorWorkload {
		return a.Kind == b.Kind && a.Owner == b.Owner
	}
	// Without IDs, only the kind and token distinguish actors: two anonymous callers count as one.
	if a.ID == "" && b.ID == "" {
		return a.Kind == b.Kind && a.Token == b.Token
	}
	return a.ID == b.ID || a.ID != "" && a.ID == b.Owner || b.ID != "" && b.ID == a.Owner
}

// SameApproverIn is SameApprover under the rules of a state version. Since version 2, names are normalised, so "Ann" and "ann " are the
// same user.
func SameApproverIn(version int, a, b Actor) bool {
	if version >= stateversion.NormalizedUsers {
		a.ID, a.Owner, b.ID, b.Owner = normalizeName(a.ID), normalizeName(a.Owner), normalizeName(b.ID), normalizeName(b.Owner)
	}
	return SameApprover(a, b)
}

// NormalizeUser returns a string that is equal for all spellings of a user's name or email address.
func NormalizeUser(name string) string { return normalizeName(name) }

// normalizeName lower-cases a name and removes white space and invisible characters. The result must be the same on every server and
// release, so only Latin, Greek and Cyrillic letters are lower-cased; their case mappings are stable across Unicode versions.
func normalizeName(name string) string {
	plain := strings.Map(func(r rune) rune {
		switch {
		case r <= ' ' || isInvisible(r):
			return -1
		case r < 0x0530 || r >= 0x1E00 && r < 0x2000:
			return unicode.ToLower(r)
		}
		return r
	}, name)
	if plain == "" && name != "" {
		return " " // all invisible names count as one user
	}
	return plain
}

// isInvisible reports whether r renders as white space or not at all. The list is fixed because the tables of package unicode change with
// Go releases, which could make two servers disagree.
func isInvisible(r rune) bool {
	switch {
	case r >= 0x2000 && r <= 0x200F, r >= 0x2028 && r <= 0x202F, r >= 0x205F && r <= 0x206F,
		r >= 0xFE00 && r <= 0xFE0F, r >= 0xE0000 && r <= 0xE0FFF:
		return true
	}
	return strings.ContainsRune(
		"\u0085\u00A0\u00AD\u034F\u061C\u115F\u1160\u1680\u17B4\u17B5\u180B\u180C\u180D\u180E\u180F\u2800\u3000\u3164\uFEFF\uFFA0", r)
}
