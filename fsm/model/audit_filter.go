package model

import (
	"fmt"
	"strings"
)

// EveryTenant is the AuditFilter.Tenant that selects the events of all tenants. Verifying the hash chain needs it, because all tenants
// share one chain.
const EveryTenant = "*"

// AuditFilter selects audit events. An empty field matches everything, except Tenant: events of other tenants never match. Events without a
// tenant concern the cluster and match every tenant.
type AuditFilter struct {
	Tenant      string
	Environment string
	Target      string // exact match, such as flag/checkout
	KeyPattern  string // pattern for the target's key; see MatchKey
	User        string // ID or email of the actor, or owner of the token
	Correlation string
	Verb        string
	From, Until int64  // leader time, unix ms: From <= time < Until; 0: unbounded
	Below       uint64 // only events of lower revisions; 0: any
	Bare        bool   // omit the events' records, which can be large
	// ReleasesOf is a hint for an index, which Matches ignores: the caller needs only the events of rollouts and experiments that may start
	// on this flag or change its overrides.
	ReleasesOf string
}

// Matches reports whether the event passes the filter.
func (f *AuditFilter) Matches(row *Audit) bool {
	_, key, _ := strings.Cut(row.Target, "/")
	is := func(want, have string) bool { return want == "" || want == have }
	return f.IncludesTenant(row.Tenant) &&
		is(f.Environment, row.Environment) && is(f.Target, row.Target) && is(f.Correlation, row.Correlation) && is(f.Verb, row.Verb) &&
		(f.User == "" || f.NamesUser(row.Actor.ID) || f.NamesUser(row.Actor.Email) || f.NamesUser(row.Actor.Owner)) &&
		(f.Below == 0 || row.Index < f.Below) && f.From <= row.At && (f.Until == 0 || row.At < f.Until) && MatchKey(f.KeyPattern, key)
}

// NamesUser reports whether a name is the filter's user, in any of its spellings.
func (f *AuditFilter) NamesUser(name string) bool {
	return name == f.User || normalizeName(name) == normalizeName(f.User)
}

// IncludesTenant reports whether the filter admits events of a tenant.
func (f *AuditFilter) IncludesTenant(tenant string) bool {
	return tenant == "" || tenant == f.Tenant || f.Tenant == EveryTenant
}

// AuditFinding is a defect in the audit events that a server stores.
type AuditFinding struct {
	Seq   uint64 // the affected event, or the first missing one
	Where string // the file, or "state"
	Why   string
}

// AuditReport is the result of verifying the audit log's hash chain.
type AuditReport struct {
	Events      uint64 // number of events verified
	First, Last uint64 // sequence numbers of the first and last event read
	Hash        string // hash of the last event
	Findings    []AuditFinding
	Expired     uint64 // events up to this one were deleted by retention; 0: none
	ExpiredAt   int64  // when that event was written, unix ms
}

// Complete adds findings for events that are missing before the first one read, and between the last one read and next.
func (r *AuditReport) Complete(next uint64, where string) {
	missing := func(from, to uint64) {
		if from <= to {
			r.Findings = append(r.Findings, AuditFinding{
				Seq:   from,
				Where: where,
				Why:   fmt.Sprintf("events %d to %d are missing", from, to),
			})
		}
	}
	if r.First > 0 && r.Expired == 0 { // a gap after expired events was already reported
		missing(1, r.First-1)
	}
	missing(r.Last+1, next-1)
}

// MatchKey reports whether a key matches a glob pattern, in which * matches any run of characters and ? matches one. The empty pattern
// matches every key. It backtracks only to the last star, so no pattern takes exponential time.
func MatchKey(pattern, key string) bool {
	if pattern == "" {
		return true
	}
	p, k, star, mark := 0, 0, -1, 0
	for k < len(key) {
		switch {
		case p < len(pattern) && pattern[p] == '*':
			star, mark, p = p, k, p+1
		case p < len(pattern) && (pattern[p] == '?' || pattern[p] == key[k]):
			p, k = p+1, k+1
		// Mismatch after a star: let the star consume one more character and retry.
		case star >= 0:
			mark++
			p, k = star+1, mark
		default:
			return false
		}
	}
	return strings.Trim(pattern[p:], "*") == ""
}
