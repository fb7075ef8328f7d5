// This file implements individual targets. They are stored as one rule per variant, as in the web UI (web/app/src/shared/flag-edits.ts),
// and are recognized by their ID and their clause at any position.

package flagcmd

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/transport/client"
)

func flagTargetCommand(a *command.App) *cobra.Command {
	var remove bool
	var variantOption string
	var userOptions []string
	var w *command.Writing
	c := &cobra.Command{
		Use:   "target FLAG VARIANT USER...",
		Short: "Serve a variant to individual users, by their targeting keys",
		Long: `Serve a variant to the users with these targeting keys; a protected environment such as production needs --change TITLE.
The first target of a disabled flag also makes the off variant its default, so that enabling the flag reaches only the targets. In a
request, with a start time, or if the flag has plans, you must choose with --default.

Each variant has one list of targets. A new list precedes all rules, and a
rule that you later put before a list overrides it. A user who is a target of another variant is moved, and a removal fails if the user would
stay listed. After a concurrent edit, the command reads the flag again. The USER - reads one key per line from standard input.

With --until, the cluster removes the users at that time. Without it, a user who is already a target keeps the end date.

A target is compared only with the attribute targetingKey. For all users of a customer, use a segment with --by customer, or "hoist flag rule
add". For long lists, use a segment too.`,
		Example: `  hoist flag target new-checkout on alice
  hoist flag target new-checkout on alice --until 14d
  hoist flag target new-checkout on alice bob --until 2030-12-01 --timezone Europe/Berlin
  hoist flag target new-checkout on alice --remove
  hoist flag target new-checkout on alice -e production --change "Pilot with Alice"`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(userOptions) > 0 && len(args) == 2 && !cmd.Flags().Changed("variant") {
				variantOption = args[1]
				return nil
			}
			if len(userOptions) > 0 {
				return command.Takes("FLAG")(cmd, args)
			}
			if cmd.Flags().Changed("variant") {
				return failure.Usage(cmd, "--variant needs --user")
			}
			if len(args) == 2 {
				try := "hoist flag target " + args[0] + " on USER"
				if remove {
					try += " --remove"
				}
				return &failure.Error{Code: failure.ExitUsage, Message: "VARIANT or USER is missing", Try: try}
			}
			return command.Takes("FLAG", "VARIANT", "USER")(cmd, args[:min(len(args), 3)])
		},
	}
	c.Flags().BoolVar(&remove, "remove", false, "remove the users from the targets of the variant, so that the rules apply to them")
	c.Flags().StringArrayVar(&userOptions, "user", nil, "targeting key, instead of the arguments VARIANT and USER; repeat for more")
	c.Flags().StringVar(&variantOption, "variant", "on", "with --user: the variant")
	addUntilOption(c)
	addDefaultOption(c)
	c.MarkFlagsMutuallyExclusive("remove", "until")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		until, err := readUntilOption(a, cmd, w)
		if err != nil {
			return err
		}
		if len(userOptions) > 0 {
			args = append([]string{args[0], variantOption}, userOptions...)
		}
		variant := args[1]
		users, err := readTargets(cmd, a, args[2:], remove)
		if err != nil {
			return err
		}
		return editTargets(a, cmd, w, args[0], func(flag *evaluator.Flag) (string, error) {
			if err := requireVariant(flag, variant); err != nil {
				return "", err
			}
			variants := targetVariants(flag)
			for _, user := range users {
				if (variants[user] == variant) != remove { // the definition does not show that this user is meant
					w.Named = append(w.Named, merge.TargetPath(user))
				}
			}
			if !remove {
				w.Named = append(w.Named, setEndDates(flag, users, until)...)
				if until == "" {
					noteRemainingEndDates(a, flag, users)
				}
				noteRuleBeforeTargets(a, flag, addTargets(flag, variant, users))
				return "changed", nil
			}
			if err := removeTargets(flag, variant, users, a.ScopedOptions()); err != nil {
				return "", err
			}
			if slices.ContainsFunc(users, func(user string) bool { return variants[user] == "" }) {
				planned, err := requestedVersions(cmd.Context(), a, w, flag.Key)
				if err != nil {
					return "", err
				}
				for _, version := range planned {
					maps.Copy(variants, targetVariants(version))
				}
			}
			for _, user := range users {
				if variants[user] == "" {
					a.Notef("warning: %.80q is not an individual target of %s; hoist flag get %s shows the rules", user, variant, flag.Key)
				}
			}
			return "changed", nil
		})
	}
	c, w = a.Changing(command.KeepingPlans(c), fsm.PutFlag{})
	return c
}

// setEndDates gives users an end date, unless until is empty. It returns the paths of the dates that were already as requested.
func setEndDates(flag *evaluator.Flag, users []string, until string) (unchanged []string) {
	if until == "" {
		return nil
	}
	dates := enddate.Dates(flag.Until).With(nil)
	for _, user := range users {
		if dates.At(user) == enddate.Parse(until) {
			unchanged = append(unchanged, merge.EndDatePath(user))
		}
		dates[user] = until
	}
	flag.Until = dates
	return unchanged
}

// noteRemainingEndDates names the users who are targeted again without --until, and so keep their end dates.
func noteRemainingEndDates(a *command.App, flag *evaluator.Flag, users []string) {
	for _, user := range users {
		if at := enddate.Dates(flag.Until).At(user); at != 0 {
			a.Notef("warning: the target %.80q still ends at %s; to make it permanent, add --until none",
				user, output.Time(timestamppb.New(time.UnixMilli(at))))
		}
	}
}

// editTargets is editTargeting, repeated after a concurrent edit unless the caller has specified a revision. Unlike the position of a rule,
// a target means the same in every version of the flag, and parallel test runs add theirs at the same time.
func editTargets(a *command.App, cmd *cobra.Command, w *command.Writing, key string, edit func(*evaluator.Flag) (string, error)) error {
	const maxAttempts = 50
	options, lastRevision := *w, w.IfRevision
	for attempt := 1; ; attempt++ {
		err := editTargeting(a, cmd, w, key, edit)
		if client.Info(err).GetCode() != string(model.KindConflict) || w.IfRevision == lastRevision || attempt == maxAttempts {
			return err
		}
		lastRevision, *w = w.IfRevision, options
	}
}

// readTargets returns the targeting keys that the arguments name. A key that looks mistyped can only be removed.
func readTargets(cmd *cobra.Command, a *command.App, args []string, remove bool) ([]string, error) {
	var file keyFileOptions
	users, err := file.keyArguments(cmd, args)
	if err != nil {
		return nil, err
	}
	for _, user := range users {
		switch {
		case strings.TrimSpace(user) == "":
			return nil, failure.Usage(cmd, "a USER is empty; specify a targeting key")
		case !remove && strings.ContainsAny(user, "\r\n"):
			return nil, failure.Usage(cmd,
				"invalid USER %.80q: it contains a line break; pass - to read one key per line from standard input", user)
		}
	}
	if users, err = literalKeys(users, "separate the users with spaces"); err != nil {
		return nil, err
	}
	return file.read(cmd, a, users, file.path)
}

// targetKey returns the targeting key that a listed value stands for.
func targetKey(v evaluator.Value) string {
	if v.Kind() == evaluator.KindString {
		return v.AsString()
	}
	return string(v.AppendJSON(nil))
}

// targetVariants returns the variant of each individual target. If several lists have a user, the first decides.
func targetVariants(flag *evaluator.Flag) map[string]string {
	variants := map[string]string{}
	for _, rule := range slices.Backward(flag.Rules) {
		if rule.IsTargetList() {
			for _, v := range rule.If[0].Values {
				variants[targetKey(v)] = rule.Then.Variant
			}
		}
	}
	return variants
}

// addTargets puts users on the first enabled list of a variant and takes them off all other lists. A new list precedes all ordinary rules.
// It returns the index of the list.
func addTargets(flag *evaluator.Flag, variant string, users []string) int {
	isOwn := func(rule evaluator.Rule) bool {
		return rule.IsTargetList() && !rule.Disabled && rule.Then.Variant == variant
	}
	i := slices.IndexFunc(flag.Rules, isOwn)
	if i < 0 {
		for i = 0; i < len(flag.Rules) && flag.Rules[i].IsTargetList(); {
			i++
		}
		stem := merge.TargetRulePrefix + variant
		flag.Rules = slices.Insert(flag.Rules, i, evaluator.Rule{
			ID:   unusedRuleID(flag, stem[:min(len(stem), 100)]),
			If:   []evaluator.Clause{{Attribute: merge.TargetAttribute, Operator: evaluator.OpIn}},
			Then: evaluator.Serve{Variant: variant},
		})
	}
	clause := &flag.Rules[i].If[0]
	values := slices.Clone(clause.Values)
	for _, user := range users {
		if at := slices.IndexFunc(values, func(v evaluator.Value) bool { return targetKey(v) == user }); at >= 0 {
			values[at] = evaluator.String(user)
		} else {
			values = append(values, evaluator.String(user))
		}
	}
	setTargets(clause, values)
	unlistTargets(flag, users, flag.Rules[i].ID)
	return slices.IndexFunc(flag.Rules, isOwn)
}

// removeTargets takes users off the lists. It fails if one of them would stay listed: as a target of another variant, or in an ordinary
// rule that serves this variant. targetOptions ends the commands that an error suggests.
func removeTargets(flag *evaluator.Flag, variant string, users []string, targetOptions string) error {
	for _, user := range users {
		first := slices.IndexFunc(flag.Rules, func(r evaluator.Rule) bool { return r.IsTargetList() && listsUser(r.If, user) })
		if first >= 0 && flag.Rules[first].Then.Variant != variant {
			other := flag.Rules[first].Then.Variant
			return &failure.Error{Code: failure.ExitConflict,
				Try:     fmt.Sprintf("hoist flag target %s %s USER --remove%s", flag.Key, other, targetOptions),
				Message: fmt.Sprintf("%.80q is an individual target of %s, not of %s; nothing was removed", user, other, variant)}
		}
		for i, rule := range flag.Rules {
			if !rule.IsTargetList() && slices.Contains(model.ServedBy(rule.Then), variant) && listsUser(rule.If, user) {
				return &failure.Error{
					Code: failure.ExitConflict,
					Try:  "hoist flag edit " + flag.Key + targetOptions,
					Message: fmt.Sprintf(
						"rule %d (%s) lists %.80q and serves %s, but is not a list of individual targets; nothing was removed",
						i+1, rule.ID, user, variant),
				}
			}
		}
	}
	unlistTargets(flag, users, "")
	return nil
}

// listsUser reports whether one of the clauses selects the user by targeting key.
func listsUser(clauses []evaluator.Clause, user string) bool {
	return slices.ContainsFunc(clauses, func(c evaluator.Clause) bool {
		isUser := func(v evaluator.Value) bool { return namesUser(c, v, user) }
		isKeyList := c.Attribute == merge.TargetAttribute && c.Operator == evaluator.OpIn
		return !c.Negate && (isKeyList && slices.ContainsFunc(c.Values, isUser) || listsUser(c.Clauses, user))
	})
}

// namesUser reports whether a value of a clause stands for the user.
func namesUser(c evaluator.Clause, v evaluator.Value, user string) bool {
	return targetKey(v) == user || c.IgnoreCase && strings.EqualFold(targetKey(v), user)
}

// unlistTargets takes users off every list but the one with the ID except, and deletes the lists that this empties.
func unlistTargets(flag *evaluator.Flag, users []string, except string) {
	var kept []evaluator.Rule
	for _, rule := range flag.Rules {
		isUser := func(v evaluator.Value) bool {
			return slices.ContainsFunc(users, func(user string) bool { return namesUser(rule.If[0], v, user) })
		}
		if rule.ID != except && rule.IsTargetList() && slices.ContainsFunc(rule.If[0].Values, isUser) {
			clause := &rule.If[0]
			if setTargets(clause, slices.DeleteFunc(slices.Clone(clause.Values), isUser)); len(clause.Values) == 0 {
				continue
			}
		}
		kept = append(kept, rule)
	}
	flag.Rules = kept
}

// setTargets replaces the values of a list. As in the web UI, the list has coerce while a key looks like a number, or if its author set it.
func setTargets(clause *evaluator.Clause, values []evaluator.Value) {
	if slices.EqualFunc(clause.Values, values, evaluator.Value.Equal) {
		return
	}
	isAmbiguous := func(v evaluator.Value) bool { return ambiguousPattern.MatchString(targetKey(v)) }
	isSetByAuthor := clause.Coerce && !slices.ContainsFunc(clause.Values, isAmbiguous)
	clause.Values, clause.Coerce = values, isSetByAuthor || slices.ContainsFunc(values, isAmbiguous)
}

// noteRuleBeforeTargets reports the first ordinary rule that precedes the list at index list, because that rule overrides the list.
func noteRuleBeforeTargets(a *command.App, flag *evaluator.Flag, list int) {
	overrides := func(rule evaluator.Rule) bool { return !rule.Disabled && !rule.IsTargetList() }
	if i := slices.IndexFunc(flag.Rules[:list], overrides); i >= 0 {
		a.Notef("note: rule %d (%s) comes before the individual targets of %s, and decides for those who match it",
			i+1, flag.Rules[i].ID, flag.Rules[list].Then.Variant)
	}
}
