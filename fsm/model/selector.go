package model

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

const (
	keyTerm   = "key:"
	ownerTerm = "owner:"
	maxTerms  = 64
)

// Selector is the scope of a token, a sign-in role or an approver group: a set of flags and segments. Each term is key:PATTERN, where *
// matches any characters, or owner:NAME. An item is in scope if any term matches it. Matching is case-sensitive. An empty Selector is
// unrestricted.
type Selector []string

// Check validates the terms. field is the JSON pointer of the selector.
func (s Selector) Check(field string) evaluator.Problems {
	if len(s) > maxTerms {
		return problem(field, "scope.size", textf("a scope has at most %d terms; use a key pattern or an owner that covers more", maxTerms))
	}
	var problems evaluator.Problems
	for i, term := range s {
		problems = append(problems, checkTerm(fmt.Sprintf("%s/%d", field, i), term)...)
	}
	return problems
}

func checkTerm(field, term string) evaluator.Problems {
	if problems := CheckText(field, term, len(ownerTerm)+MaxName); problems != nil {
		return problems
	}
	if pattern, ok := strings.CutPrefix(term, keyTerm); ok {
		if !ValidKey(strings.ReplaceAll(pattern, "*", "x")) {
			return problem(field, "scope.key",
				textf("invalid scope term %q: expected a key in which * matches any characters, such as key:checkout.*", term))
		}
		return nil
	}
	owner, ok := strings.CutPrefix(term, ownerTerm)
	switch {
	case !ok:
		return problem(field, "scope.term", textf("invalid scope term %q: expected key:PATTERN or owner:NAME", term))
	case owner == "" || owner != strings.TrimSpace(owner) || strings.ContainsAny(owner, "*\n\t"):
		return problem(field, "scope.owner",
			textf("invalid scope term %q: expected the exact name of an owner, without wildcards, such as owner:payments", term))
	}
	return nil
}

// Matches reports whether the flag or segment with this key and owner is in scope. A term of an unknown kind matches nothing.
func (s Selector) Matches(key, owner string) bool {
	for _, term := range s {
		if pattern, ok := strings.CutPrefix(term, keyTerm); ok && matchPattern(pattern, key) {
			return true
		}
		if name, ok := strings.CutPrefix(term, ownerTerm); ok && owner != "" && name == owner {
			return true
		}
	}
	return len(s) == 0
}

// Covers reports whether every item that other can ever match is in s. A key pattern never covers an owner, nor an owner a key pattern.
func (s Selector) Covers(other Selector) bool {
	if len(s) == 0 || len(other) == 0 {
		return len(s) == 0
	}
	for _, term := range other {
		// A literal never equals *, so only a wildcard of s can match a wildcard in the pattern.
		pattern, isKey := strings.CutPrefix(term, keyTerm)
		if !slices.Contains(s, term) && !(isKey && s.Matches(pattern, "")) {
			return false
		}
	}
	return true
}

// Canonical returns a string that is equal for selectors with the same set of terms, and empty for an unrestricted selector.
func (s Selector) Canonical() string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(s))), "\n")
}

// String returns the terms, separated by commas.
func (s Selector) String() string { return strings.Join(s, ", ") }

// matchPattern reports whether key matches a pattern in which * matches any characters. The leftmost match of each literal part is always
// the best one, so it never backtracks.
func matchPattern(pattern, key string) bool {
	part, pattern, wild := strings.Cut(pattern, "*")
	if !wild {
		return part == key
	}
	key, ok := strings.CutPrefix(key, part)
	for ok {
		if part, pattern, wild = strings.Cut(pattern, "*"); !wild {
			return strings.HasSuffix(key, part)
		}
		_, key, ok = strings.Cut(key, part)
	}
	return false
}

// ScopedRole is a role that an SSO user has only for the flags and segments in Scope.
type ScopedRole struct {
	Role         Role     `json:"role"`
	Environments []string `json:"environments,omitempty"` // empty: all environments of the tenant
	Scope        Selector `json:"scope"`
}

// Check validates the role and its scope. field is the JSON pointer of the ScopedRole.
func (r ScopedRole) Check(field string) evaluator.Problems {
	problems := r.Scope.checkRequired(field + "/scope")
	if !slices.Contains(Roles(), r.Role) {
		problems = append(problems, problem(field+"/role", "token.role", textf("invalid role %q", r.Role))...)
	}
	for _, key := range r.Environments {
		problems = append(problems, CheckKey(field+"/environments", key)...)
	}
	return problems
}

// checkRequired is Check for a selector that must not be empty, because its author meant to restrict something.
func (s Selector) checkRequired(field string) evaluator.Problems {
	if len(s) == 0 {
		return problem(field, "scope.empty", textf("the scope is empty: list key:PATTERN or owner:NAME, or leave the scope out"))
	}
	return s.Check(field)
}
