package evalcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// evalOptions holds the options of "hoist eval".
type evalOptions struct {
	pairs          []string
	file           string
	explain, watch bool
	at, since      string
	historical     bool // --at selects an earlier point or a future time
	limit          int32
}

// Eval returns the "hoist eval" command, which evaluates on the server. With an admin or break-glass token, or with --explain, --at or
// --since, the evaluation counts neither as flag usage nor as an exposure. Otherwise it counts like an application's call, for "hoist flag
// stale" and for experiments.
func Eval(a *command.App) *cobra.Command {
	e := &evalOptions{}
	c := &cobra.Command{
		Use: "eval [KEY]", Short: "Evaluate a flag, or all flags, for a context",
		Long: `Evaluate a flag for a context and show the reason. Without KEY, all flags are evaluated.

An attribute is name=value. A value that is valid JSON (true, 5, null, ["a"], {"b":1}) is parsed as JSON, and any other value is a string.
name:string=5 forces a string; number, boolean and json can be forced the same way.

--at evaluates as of an earlier time or revision. --since lists each change of the context's results, with the audit event that caused it. Both
cover the retained audit log, and exit with code 1 if a flag's history cannot be reconstructed.

--at also takes a future time, or a duration from now such as +3d. It then runs the schedules, scheduled requests and rollouts that are due
by then, and reports which pending change decides and what it assumed.`,
		Example: `  hoist eval new-checkout --user alice
  hoist eval new-checkout --user alice -c country=DE -c build:string=42 --explain
  hoist eval --user alice -e production -o json
  hoist eval new-checkout --user alice --at "2030-11-29 09:00"
  hoist eval --user alice --since 2h`,
		Args: command.Between(0, "KEY"),
		RunE: func(cmd *cobra.Command, args []string) error {
			n, err := a.Connect()
			if err != nil && strings.ContainsAny(a.Target.Context, "={") {
				return failure.New(
					"-c NAME=VALUE for each attribute, or --context-file FILE",
					"--context selects a saved server, not the attributes of a user",
				)
			}
			if err != nil {
				return err
			}
			evalContext, err := e.buildContext(a, cmd)
			if err != nil {
				return err
			}
			revision, err := strconv.ParseUint(e.at, 0, 64)
			current := err == nil && revision == 0 // revision 0 selects the current state
			e.historical = cmd.Flags().Changed("at") && !current
			if err := e.checkCombination(cmd, args); err != nil {
				return err
			}
			if current {
				a.Notef("note: --at %s selects the current state, not the start of the history", e.at)
			} else if revision > 0 && e.at[0] == '0' { // 0700 is octal
				a.Notef("note: --at %s selects revision %d; %s", e.at, revision, command.TimeSyntaxHint)
			}
			if e.watch {
				return watchEvaluations(cmd.Context(), a, n, evalContext, args)
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), a.Timeout)
			defer cancel()
			key := strings.Join(args, "")
			switch {
			case cmd.Flags().Changed("since"):
				since, err := a.ParseHistoryPoint(cmd, "since", e.since)
				if err != nil {
					return err
				}
				return listResultChanges(ctx, a, n, evalContext, key, since, e.limit)
			case e.historical:
				at, err := parseEvaluationPoint(a, cmd, e.at)
				if err != nil {
					return err
				}
				if at.Time.After(time.Now()) {
					return evaluateFuture(ctx, a, n, evalContext, key, at, e.explain)
				}
				return evaluateAt(ctx, a, n, evalContext, key, at, e.explain)
			case len(args) == 0:
				return evaluateAll(ctx, a, n, evalContext)
			case e.explain:
				return explainEvaluation(ctx, a, n, evalContext, key, 0, true)
			}
			return evaluate(ctx, a, n, evalContext, args[0])
		},
	}
	f := c.Flags()
	f.StringArrayVarP(&e.pairs, "attribute", "c", nil, "attribute of the context, name=value; repeat for more")
	command.AddTimezoneOption(c)
	f.String("user", "", "targeting key of the user; short for -c targetingKey=KEY")
	f.StringVar(&e.file, "context-file", "", "context as a JSON or YAML object; - reads standard input")
	f.BoolVar(&e.explain, "explain", false, "show why the context gets its result; -o wide adds rule IDs, operators and salts")
	f.StringVar(&e.at, "at", "", "evaluate as of "+command.HistoryPointHelp+"; also a future time, or +3d")
	f.StringVar(&e.since, "since", "", "list the changes of the results since this point, in the formats of --at")
	f.Int32Var(&e.limit, "limit", 100, "with --since: the number of changes to show per flag, at most 1000")
	f.BoolVarP(&e.watch, "watch", "w", false, "keep running, and print every change of the results for this context")
	return a.Printing(a.Scoped(c), output.ListFormats...)
}

// checkCombination rejects options that exclude each other.
func (e *evalOptions) checkCombination(cmd *cobra.Command, args []string) error {
	switch since := cmd.Flags().Changed("since"); {
	case since && (e.historical || e.watch || e.explain):
		return failure.Usage(cmd, "--since cannot be combined with --at, --watch or --explain")
	case e.historical && e.watch:
		return failure.Usage(cmd, "--at cannot be combined with --watch")
	case !since && cmd.Flags().Changed("limit"):
		return failure.Usage(cmd, "--limit needs --since")
	case e.explain && len(args) == 0 && !e.watch:
		return failure.Usage(cmd, "--explain needs a KEY")
	}
	return nil
}

// buildContext merges --context-file and the -c pairs. Pairs take precedence.
func (e *evalOptions) buildContext(a *command.App, cmd *cobra.Command) (*structpb.Struct, error) {
	evalContext := &structpb.Struct{Fields: map[string]*structpb.Value{}}
	if e.file != "" {
		if _, err := input.ReadDefinition(cmd, e.file, evalContext); err != nil {
			return nil, err
		}
	}
	if evalContext.Fields == nil {
		evalContext.Fields = map[string]*structpb.Value{}
	}
	if user := cmd.Flag("user"); user.Changed {
		evalContext.Fields["targetingKey"] = structpb.NewStringValue(user.Value.String())
	}
	for _, pair := range e.pairs {
		name, value, err := parsePair(pair)
		if err != nil {
			return nil, failure.Usage(cmd, "-c %s: %s", pair, err)
		}
		evalContext.Fields[name] = value
		if text, isUntyped := strings.CutPrefix(pair, name+"="); isUntyped && value.GetNumberValue() != 0 &&
			strings.Contains(text, ".") && strings.HasSuffix(text, "0") {
			a.Notef("note: %s is the number %v; for a version, write -c %[1]s:string=%[3]s", name, value.GetNumberValue(), text)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(evalContext.GetFields())) {
		if hasLongInteger(evalContext.GetFields()[name]) {
			return nil, failure.Usage(cmd, "attribute %q is an integer beyond 2^53, which this command would round; pass it as a string, "+
				"such as -c %s:string=ID. Splits and segments treat both alike", name, name)
		}
	}
	return evalContext, nil
}

// hasLongInteger reports whether v contains a number in the range of 64-bit IDs. The API carries numbers as float64, so it has lost digits.
func hasLongInteger(v *structpb.Value) bool {
	if magnitude := math.Abs(v.GetNumberValue()); magnitude >= 1<<53 && magnitude < 1e20 {
		return true
	}
	return slices.ContainsFunc(slices.AppendSeq(slices.Clone(v.GetListValue().GetValues()), maps.Values(v.GetStructValue().GetFields())),
		hasLongInteger)
}

// parsePair reads name=value or name:type=value.
func parsePair(pair string) (string, *structpb.Value, error) {
	name, text, ok := strings.Cut(pair, "=")
	if !ok || name == "" {
		return "", nil, fmt.Errorf("expected name=value")
	}
	kind := ""
	if i := strings.LastIndexByte(name, ':'); i > 0 {
		switch name[i+1:] {
		case "string", "number", "boolean", "json":
			name, kind = name[:i], name[i+1:]
		}
	}
	if kind == "string" || kind == "" && (!json.Valid([]byte(text)) || name == "targetingKey") {
		return name, structpb.NewStringValue(text), nil // a targeting key is always a string: 42 means "42"
	}
	value := &structpb.Value{}
	if err := protojson.Unmarshal([]byte(text), value); err != nil {
		return "", nil, fmt.Errorf("invalid value %q: expected type %s", text, kind)
	}
	_, isNumber := value.GetKind().(*structpb.Value_NumberValue)
	_, isBool := value.GetKind().(*structpb.Value_BoolValue)
	if kind == "number" && !isNumber || kind == "boolean" && !isBool {
		return "", nil, fmt.Errorf("invalid value %q: expected type %s", text, kind)
	}
	return name, value, nil
}

func evaluate(ctx context.Context, a *command.App, n *remote.Node, evalContext *structpb.Struct, key string) error {
	response, err := n.Eval.Evaluate(ctx, &hoistv1.EvaluateRequest{Environment: n.Environment, Key: key, Context: evalContext})
	if err != nil {
		return err
	}
	v := evaluationsView([]*hoistv1.Evaluation{response.GetEvaluation()})
	v.Message = response
	return a.Show(v)
}

func evaluateAll(ctx context.Context, a *command.App, n *remote.Node, evalContext *structpb.Struct) error {
	response, err := n.Eval.EvaluateAll(ctx, &hoistv1.EvaluateAllRequest{Environment: n.Environment, Context: evalContext})
	if err != nil {
		return err
	}
	v := evaluationsView(response.GetEvaluations())
	v.Message = response
	return a.Show(v)
}

func evaluationsView(evaluations []*hoistv1.Evaluation) output.View {
	v := output.View{Header: []string{"KEY", "VALUE", "VARIANT", "REASON", "RULE", "METADATA"}, Wide: 1}
	for _, e := range evaluations {
		reason := e.GetReason()
		if e.GetErrorCode() != "" {
			reason += " " + e.GetErrorCode()
		}
		metadata := ""
		if len(e.GetMetadata()) > 0 {
			metadata = output.Value(structpb.NewStructValue(&structpb.Struct{Fields: e.GetMetadata()}))
		}
		v.Names = append(v.Names, e.GetKey())
		v.Rows = append(v.Rows, []string{e.GetKey(), output.Value(e.GetValue()), e.GetVariant(), reason, e.GetRuleId(), metadata})
	}
	return v
}

// explainEvaluation evaluates a flag with Explain. A revision of 0 selects the current state.
func explainEvaluation(
	ctx context.Context, a *command.App, n *remote.Node, evalContext *structpb.Struct, key string, revision uint64, explain bool,
) error {
	response, err := n.Eval.Explain(ctx, &hoistv1.ExplainRequest{Environment: n.Environment, Key: key, Context: evalContext, At: revision})
	if err != nil {
		return err
	}
	var rules []*hoistv1.Rule
	if explain && a.ShowsPages() && revision == 0 {
		got, _ := n.Flags.Get(ctx, &hoistv1.GetFlagRequest{Environment: n.Environment, Key: key}) // it only improves the numbering
		rules = got.GetState().GetFlag().GetRules()
	}
	return showExplanation(a, response, rules, evalContext, explain)
}

// showExplanation prints the result, and if explain is set the steps that led to it. rules are those of the definition, or nil.
func showExplanation(
	a *command.App, response *hoistv1.ExplainResponse, rules []*hoistv1.Rule, evalContext *structpb.Struct, explain bool,
) error {
	if explain && a.ShowsPages() {
		a.ShowPage(func(p *output.Page) { addExplanation(p, response, rules, evalContext) })
		return nil
	}
	v := evaluationsView([]*hoistv1.Evaluation{response.GetEvaluation()})
	v.Message = response
	if err := a.Show(v); err != nil || !explain || a.Output == "json" || a.Output == "yaml" || a.Output == "name" {
		return err
	}
	fmt.Fprintln(a.Stdout)
	for _, step := range response.GetSteps() {
		showExplainStep(a, step)
	}
	return nil
}

// showExplainStep prints one step of an evaluation: what was tested, the outcome, and for a split the user's bucket.
//
//	no-match     rule staff
//	             if email ends-with ["@shop.example"]: no-match (saw "a@other.example")
//	match        default
//	             split: targetingKey "user-1" is at 66 %; "on" covers 50 % to 100 % (salt "buy-button/default")
func showExplainStep(a *command.App, step *hoistv1.ExplainStep) {
	line := strings.TrimSpace(step.GetKind() + " " + step.GetId())
	a.Print("%-12s %s", step.GetOutcome(), line)
	if step.GetWhy() != "" {
		a.Print(": %s", step.GetWhy())
	}
	fmt.Fprintln(a.Stdout)
	showClauses(a, "             if ", step.GetClauses())
	// The user's bucket is out of 100,000, whereas the bounds of a range are 32-bit hash values.
	if b := step.GetBucket(); b != nil {
		receiver := "the next rule"
		if b.GetVariant() != "" {
			receiver = strconv.Quote(b.GetVariant())
		}
		hash := ""
		if b.GetProfile() != "" {
			hash = ", hash " + b.GetProfile()
		}
		a.Print("             split: %s %q is at %s; %s covers %s to %s (salt %q%s)\n",
			b.GetBy(), b.GetKey(), percentOf(uint64(b.GetUnit()), 100_000), receiver, percentOf(b.GetFrom(), 1<<32),
			percentOf(b.GetTo(), 1<<32), b.GetSalt(), hash)
	}
}

func showClauses(a *command.App, prefix string, clauses []*hoistv1.ExplainClause) {
	for _, clause := range clauses {
		a.Print("%s%s: %s%s\n", prefix, clauseFields(clause), clause.GetState(), actualValueText(clause))
		showClauses(a, strings.Repeat(" ", len(prefix)+2), clause.GetClauses())
	}
}

// percentOf formats part/whole as a percentage with at most one decimal.
func percentOf(part, whole uint64) string {
	return sentence.Percent(sentence.PercentOf(float64(part), float64(whole), 1))
}

// clauseFields lists the fields of a clause for scripts, in a released format. A terminal gets the wording of effect.Condition instead.
func clauseFields(c *hoistv1.ExplainClause) string {
	terms := []string{c.GetAttribute(), c.GetOperator(), c.GetAsked()}
	if c.GetDialect() != "" {
		terms = append(terms, "("+c.GetDialect()+")")
	}
	if c.GetNegate() {
		terms = append([]string{"not"}, terms...)
	}
	return strings.Join(slices.DeleteFunc(terms, func(word string) bool { return word == "" }), " ")
}

// actualValueText formats the value that a clause compared. A segment clause has no attribute, so the result is empty.
func actualValueText(c *hoistv1.ExplainClause) string {
	switch {
	case c.GetMembership() != "":
		return " (" + c.GetMembership() + ")"
	case c.GetSeen() != "":
		return " (saw " + c.GetSeen() + ")"
	case c.GetAttribute() != "":
		return " (saw nothing)"
	}
	return ""
}
