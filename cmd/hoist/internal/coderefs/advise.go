package coderefs

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/fsm/definitions/cleanup"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Action is the next step for a flag.
type Action string

// The actions, in the order in which they are listed.
const (
	Remove  Action = "remove"  // replace the references with the value to keep
	Delete  Action = "delete"  // the flag has no references and no evaluations
	Unknown Action = "unknown" // the code evaluates a key that is not a flag
	Review  Action = "review"  // the flag is a candidate, but the evidence is incomplete or it has no single value
	Keep    Action = "keep"
)

var actionOrder = []Action{Remove, Delete, Unknown, Review, Keep}

// Advice is the result for one key.
type Advice struct {
	Key         string     `json:"key"`
	Owner       string     `json:"owner,omitempty"`
	Action      Action     `json:"action"`
	Keep        *Value     `json:"keep,omitempty"` // set if the action is Remove
	Reasons     []string   `json:"reasons,omitempty"`
	Evaluations uint64     `json:"evaluations"` // within the usage window
	References  []Location `json:"references"`
}

// Value is what a flag serves to all users.
type Value struct {
	Variant     string `json:"variant,omitempty"`
	Value       any    `json:"value,omitempty"`
	CodeDefault bool   `json:"codeDefault,omitempty"` // each caller gets the default that it passes
}

// Advise joins the server's verdicts with the result of a scan. It returns the advice for every flag, and for every unknown key that the
// code contains, sorted by action and key.
func Advise(verdicts *hoistv1.StaleResponse, unknownKeys []*hoistv1.UnknownKeyUsage, found *Result) []Advice {
	all, isFlag := []Advice{}, map[string]bool{}
	for _, v := range verdicts.GetFlags() {
		isFlag[v.GetKey()] = true
		a := Advice{Key: v.GetKey(), Owner: v.GetOwner(), Reasons: slices.Clone(v.GetReasons()), Evaluations: v.GetEvaluations(),
			References: append([]Location{}, found.References[v.GetKey()]...)}
		var reason string
		if len(a.References) > 0 {
			a.Action, reason = adviseReferenced(v)
		} else {
			a.Action, reason = adviseUnreferenced(v, len(found.Unsearched), verdicts.GetCountedDays())
		}
		if reason != "" {
			a.Reasons = append(a.Reasons, reason)
		}
		if c := v.GetConstant(); a.Action == Remove {
			a.Keep = &Value{Variant: c.GetVariant(), Value: c.GetValue().AsInterface(), CodeDefault: c.GetValue() == nil}
		}
		all = append(all, a)
	}
	for _, unknown := range unknownKeys {
		if references := found.References[unknown.GetKey()]; len(references) > 0 && !unknown.GetHidden() && !isFlag[unknown.GetKey()] {
			all = append(all, Advice{Key: unknown.GetKey(), Action: Unknown, Evaluations: unknown.GetEvaluations(), References: references,
				Reasons: []string{"no flag has this key, so callers get the default in their code"}})
		}
	}
	slices.SortFunc(all, func(a, b Advice) int {
		return cmp.Or(cmp.Compare(slices.Index(actionOrder, a.Action), slices.Index(actionOrder, b.Action)), strings.Compare(a.Key, b.Key))
	})
	return all
}

func adviseReferenced(v *hoistv1.StaleFlag) (action Action, reason string) {
	switch status := cleanup.Status(v.GetVerdict()); {
	case status == cleanup.Keep || status == cleanup.Permanent:
		return Keep, ""
	case (status == cleanup.Constant || status == cleanup.Unused) && v.GetConstant() != nil:
		return Remove, ""
	case status == cleanup.Unused:
		return Review, "the code may still evaluate it, and it has no single value to keep"
	}
	return Review, ""
}

// adviseUnreferenced returns Delete only for the verdict Unused after a complete scan.
func adviseUnreferenced(v *hoistv1.StaleFlag, unsearched int, countedDays int32) (action Action, reason string) {
	const notFound = "not found in these files"
	status, use := cleanup.Status(v.GetVerdict()), cleanup.Level(v.GetUse())
	action = Review
	if status == cleanup.Keep && use != cleanup.PossiblyUsed || status == cleanup.Constant && v.GetEvaluations() > 0 {
		action = Keep // there is nothing to do in this code
	}
	switch {
	case status == cleanup.Permanent:
		return Keep, ""
	case status == cleanup.Unused && unsearched > 0:
		return Review, fmt.Sprintf("%s, but the search skipped %s", notFound, english.Plural(unsearched, "path", ""))
	case status == cleanup.Unused:
		return Delete, fmt.Sprintf("%s, and not evaluated in the last %s", notFound, english.Plural(int(countedDays), "day", ""))
	case use == cleanup.Used:
		return action, notFound + ", but in use: other code, a flag or a route evaluates it, or its key is computed"
	case use == cleanup.TooNew:
		return action, notFound + ", but changed recently"
	}
	return action, notFound
}
