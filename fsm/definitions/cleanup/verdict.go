// Package cleanup decides whether a flag can be removed. The list of stale flags, "hoist flag refs", the warnings on deletion and the web
// UI all show its verdicts. It has no clock and no I/O. Times are unix ms.
package cleanup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/message"
	"github.com/hoistflags/hoist/fsm/model"
)

// PermanentTag marks a flag that is meant to stay, such as a kill switch.
const PermanentTag = "permanent"

// companionSuffix ends the key of the flag that holds the variants of an Unleash feature. The code names only the feature.
const companionSuffix = ".variant"

// Status is the conclusion of a verdict. Its values are part of the API.
type Status string

// The statuses. All but Keep and Permanent are stale.
const (
	Unused    Status = "unused"   // nothing evaluates or needs the flag
	Constant  Status = "constant" // all callers got one value, which can replace the flag in the code
	Review    Status = "review"   // the flag has expired, or a reason prevents Unused or Constant
	Keep      Status = "keep"
	Permanent Status = "permanent"
)

// Environment is the part of *fsm.Environment that verdicts read.
type Environment interface {
	Referrers(kind model.ObjectKind, key string) []string
	Overrides(flag string) []model.Override
	Experiments() []*model.Experiment
	Routes() []*model.Route
	LastGuard(kind model.ObjectKind, key string) *model.Guard
	Used(flag string) (day int64, ok bool)
	ReadWhole() (day int64, ok bool)
}

// Flag is a stored flag.
type Flag struct {
	*evaluator.Flag
	CreatedAt int64 // 0 if it is no longer known
	UpdatedAt int64
}

// Evidence is what is known about an environment. Only Environment and Flag are required.
type Evidence struct {
	Environment Environment
	Flag        func(key string) (Flag, bool)

	Now          int64
	Since        int64 // start of the period in which use, results and overrides count
	SettledSince int64 // a flag that changed later is too new for a verdict

	Counts  map[string]Counts // by flag key
	Readers []Reader
	Gaps    []Gap

	// LastOverride returns the owner of a flag's latest override that has ended, and the last time at which it is known to have applied.
	LastOverride func(flag string) (owner string, at int64)
	Triggers     map[string]int    // the number of valid trigger tokens that name a flag
	ChangedBy    map[string]string // the name of an open change request or promotion that would change a flag
	NeededBy     map[string]string // the name of one that would add a reference to a flag
}

// Verdict is the result for one flag.
type Verdict struct {
	Flag    *evaluator.Flag
	Status  Status
	Reasons []string
	Since   int64 // when the oldest reason began to apply
	Expired bool
	Use     Use
	// Value is the result that can replace the flag in the code, or nil. It is set for Constant, and may be set for Unused.
	Value *Value
}

// Stale reports whether the flag belongs in the list of stale flags.
func (v Verdict) Stale() bool { return v.Status != Keep && v.Status != Permanent && !v.Flag.Archived }

// Compare orders verdicts by their oldest reason.
func Compare(a, b Verdict) int {
	return cmp.Or(cmp.Compare(a.Since, b.Since), strings.Compare(a.Flag.Key, b.Flag.Key))
}

// Advisor computes the verdicts of one environment. It is not safe for concurrent use.
type Advisor struct {
	Evidence
	routes      map[string][]string // node names, by flag key
	experiments map[string]*model.Experiment
	reach       map[string]reach // by node name
}

// NewAdvisor returns an Advisor for the evidence.
func NewAdvisor(e Evidence) *Advisor {
	a := &Advisor{Evidence: e, routes: map[string][]string{}, experiments: map[string]*model.Experiment{}, reach: map[string]reach{}}
	for _, r := range e.Environment.Routes() {
		a.routes[r.Flag] = append(a.routes[r.Flag], string(model.ObjectRoute)+"/"+r.Key)
	}
	for _, x := range e.Environment.Experiments() {
		if x.State != model.ExperimentCompleted && x.State != model.ExperimentArchived {
			a.experiments[x.Flag] = x
		}
	}
	return a
}

// Verdict returns the verdict for a flag, which must exist.
func (a *Advisor) Verdict(key string) Verdict {
	f, _ := a.Flag(key)
	v := Verdict{Flag: f.Flag, Status: Keep, Since: a.Now, Use: a.Use(key)}
	if slices.Contains(f.Tags, PermanentTag) {
		v.Status, v.Reasons = Permanent, []string{"tagged " + PermanentTag}
		return v
	}
	value, exception := a.addGrounds(&v, f)
	if len(v.Reasons) == 0 {
		if v.Use.Level == PossiblyUsed {
			v.Reasons = []string{v.Use.describeReaders()}
		}
		return v
	}

	obstacles := a.obstacles(f)
	var valueObstacles, deletionObstacles []string
	if value != nil && !f.Archived {
		valueObstacles = nonEmpty(exception, a.otherResults(key, value), a.missedCallers(f))
	}
	if dependents := a.dependents(key); dependents != "" {
		deletionObstacles = []string{"still referenced by " + dependents}
	}
	switch v.Use.Level {
	case PossiblyUsed:
		deletionObstacles = append(deletionObstacles, v.Use.describeReaders())
	case Unknown:
		deletionObstacles = append(deletionObstacles, "its usage data is incomplete")
	}
	if len(obstacles)+len(valueObstacles) == 0 {
		v.Value = value
	}
	switch {
	case v.Use.Level == NotUsed && len(obstacles)+len(deletionObstacles) == 0:
		v.Status = Unused
	case v.Value != nil:
		v.Status = Constant
	default:
		v.Status = Review
	}
	v.Reasons = slices.Concat(v.Reasons, obstacles, valueObstacles, deletionObstacles)
	return v
}

// addGrounds adds the reasons why a flag is a candidate for removal. If its definition has long had one result, it returns that result and
// the exception of constantValue.
func (a *Advisor) addGrounds(v *Verdict, f Flag) (value *Value, exception string) {
	add := func(since int64, reason string) { v.Reasons, v.Since = append(v.Reasons, reason), min(v.Since, since) }
	if at, err := time.Parse(time.DateOnly, f.Expires); err == nil && at.UnixMilli() < a.Now {
		v.Expired = true
		add(at.UnixMilli(), "expired on "+f.Expires)
	}
	switch {
	case v.Use.Level != NotUsed && v.Use.Level != Unknown:
	case v.Use.Last == 0:
		add(f.UpdatedAt, "never evaluated since its last change on "+dateOf(f.UpdatedAt))
	default:
		add(v.Use.Last, "not evaluated since "+dateOf(v.Use.Last))
	}
	if f.Archived {
		add(f.UpdatedAt, "archived")
		return &Value{}, ""
	}
	// A kill is reported as an obstacle. Any other override shows that the flag is at work.
	controlled := slices.ContainsFunc(a.Environment.Overrides(f.Key), func(o model.Override) bool { return o.Owner != model.OwnerKill })
	if value, exception = constantValue(f.Flag); value == nil || controlled || f.UpdatedAt > a.SettledSince {
		return nil, ""
	}
	state := "serves " + value.Variant + " to all users"
	if !f.Enabled {
		state = "disabled"
	} else if exception != "" {
		state = "serves " + value.Variant
	}
	if f.Enabled && model.Killed(a.Environment.Overrides(f.Key)) {
		state = "without its kill, it " + state
	}
	add(f.UpdatedAt, state+", unchanged since "+dateOf(f.UpdatedAt))
	return value, exception
}

// obstacles returns why a flag still decides something, whatever its definition and its use.
func (a *Advisor) obstacles(f Flag) (reasons []string) {
	overrides := a.Environment.Overrides(f.Key)
	for _, o := range overrides {
		if o.Owner == model.OwnerKill {
			reasons = append(reasons, "killed; disable it if that is meant to last")
		} else {
			reasons = append(reasons, "controlled by "+o.Owner)
		}
	}
	if len(overrides) == 0 && a.LastOverride != nil {
		switch owner, at := a.LastOverride(f.Key); {
		case at <= a.Since:
		case owner == model.OwnerKill:
			reasons = append(reasons, "was killed on "+dateOf(at))
		default:
			reasons = append(reasons, "was controlled by "+owner+" on "+dateOf(at))
		}
	}
	if g := a.Environment.LastGuard(model.ObjectFlag, f.Key); g != nil && g.Status == model.GuardRunning {
		reasons = append(reasons, "guard "+g.ID+" can still revert its last change")
	}
	if n := a.Triggers[f.Key]; n > 0 {
		reasons = append(reasons,
			fmt.Sprintf("named by %s; tag it %s if it is a kill switch", message.Counted(n, "trigger token"), PermanentTag))
	}
	if x := a.experiments[f.Key]; x != nil {
		reasons = append(reasons, fmt.Sprintf("has the %s experiment %s", strings.ToLower(string(x.State)), x.Key))
	}
	if name := a.ChangedBy[f.Key]; name != "" {
		reasons = append(reasons, name+" is open and would change it")
	}
	if a.isCompanion(f.Key + companionSuffix) {
		reasons = append(reasons, "its variants are in the flag "+f.Key+companionSuffix)
	}
	if a.isCompanion(f.Key) {
		reasons = append(reasons, "holds the variants of "+strings.TrimSuffix(f.Key, companionSuffix)+", so the code does not name it")
	}
	return reasons
}

// isCompanion reports whether a flag holds the variants of another flag. Neither may be archived.
func (a *Advisor) isCompanion(key string) bool {
	mainKey, ok := strings.CutSuffix(key, companionSuffix)
	if !ok {
		return false
	}
	companion, ok := a.Flag(key)
	main, hasMain := a.Flag(mainKey)
	return ok && hasMain && !companion.Archived && !main.Archived
}

// otherResults describes the counted results other than value, or returns "".
func (a *Advisor) otherResults(key string, value *Value) string {
	var others []string
	for variant, n := range a.Counts[key].Variants {
		if variant != value.Variant {
			others = append(others, cmp.Or(variant, codeDefault)+" "+message.Counted(int(n), "time"))
		}
	}
	if slices.Sort(others); len(others) == 0 {
		return ""
	}
	return "callers also got " + summarize(others)
}

// missedCallers describes the callers that got the default in their code because they do not receive the flag, or returns "". An
// application that reads flags in bulk without reports may be such a caller, unless the counts show who evaluates the flag.
func (a *Advisor) missedCallers(f Flag) string {
	counts := a.Counts[f.Key]
	if counts.NotFound {
		return "some callers did not have the flag, and got " + codeDefault
	}
	for _, r := range a.Readers {
		if len(counts.Variants) == 0 && (r.ClientToken && !f.ClientVisible || !r.Scope.Matches(f.Key, f.Owner)) {
			return r.Name() + " does not receive it, so its users may get " + codeDefault
		}
	}
	return ""
}

// dependents lists the routes, flags, segments and open changes that refer directly to a flag.
func (a *Advisor) dependents(key string) string {
	return summarize(slices.Concat(a.routes[key], a.Environment.Referrers(model.ObjectFlag, key), nonEmpty(a.NeededBy[key])))
}

// summarize joins the first few items and counts the rest.
func summarize(items []string) string {
	const shown = 5
	if len(items) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(items[:shown], ", "), len(items)-shown)
	}
	return strings.Join(items, ", ")
}

func nonEmpty(items ...string) []string {
	return slices.DeleteFunc(items, func(item string) bool { return item == "" })
}

func dateOf(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.DateOnly) }
