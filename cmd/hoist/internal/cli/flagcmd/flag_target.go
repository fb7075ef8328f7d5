// This file implements individual targets. They are the leading rules of a flag, one per variant, exactly as the web UI stores them
// (web/app/src/flag-edits.ts).

package flagcmd

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/merge"
)

func flagTargetCommand(a *command.App) *cobra.Command {
	var remove bool
	var w *command.Writing
	c := &cobra.Command{
		Use:   "target FLAG VARIANT USER...",
		Short: "Serve a variant to individual users, such as one customer",
		Long: `Serve a variant to the users with these targeting keys. Individual targets take precedence over all rules, and a user who is a target of
another variant is moved. The write fails if the flag was edited concurrently. The USER - reads one key per line from standard input.

To select users by another attribute, use "hoist flag rule add". For long lists, use a segment.`,
		Example: `  hoist flag target new-checkout on acme-corp
  hoist flag target new-checkout on acme-corp --remove
  hoist flag target new-checkout on acme-corp -e production --change "Acme pilot"`,
		Args: func(cmd *cobra.Command, args []string) error {
			return command.Takes("FLAG", "VARIANT", "USER")(cmd, args[:min(len(args), 3)])
		},
	}
	c.Flags().BoolVar(&remove, "remove", false, "remove the users from the targets of the variant, so that the rules apply to them")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		variant := args[1]
		users, err := readTargets(cmd, a, args[2:], remove)
		if err != nil {
			return err
		}
		return editTargeting(a, cmd, w, args[0], func(flag *evaluator.Flag) (string, error) {
			if err := requireVariant(flag, variant); err != nil {
				return "", err
			}
			listed := targetsOf(flag, variant)
			for _, user := range users {
				if slices.Contains(listed, user) != remove { // the definition does not show that this user is meant
					w.Named = append(w.Named, merge.TargetPath(user))
				}
			}
			if !remove {
				addTargets(flag, variant, users)
				return "changed", nil
			}
			for _, user := range users {
				if !slices.Contains(listed, user) {
					a.Notef("warning: %.80q is not an individual target of %s; hoist flag get %s shows the rules", user, variant, flag.Key)
				}
			}
			removeTargets(flag, variant, users)
			return "changed", nil
		})
	}
	c, w = a.Changing(c, fsm.PutFlag{})
	return c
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
		case !remove && strings.Trim(user, ",") != user:
			return nil, failure.Usage(cmd, "invalid USER %.80q: separate users with spaces, without commas", user)
		case strings.Contains(user, ","):
			a.Notef("warning: %.80q is one user, not a list; separate users with spaces", user)
		}
	}
	return file.read(cmd, a, users, file.path)
}

// targetRules returns the leading rules that hold individual targets. Any other rule, or a second one for a variant, ends them.
func targetRules(flag *evaluator.Flag) []evaluator.Rule {
	for i, rule := range flag.Rules {
		if !merge.IsTargetRule(rule) || indexOfVariant(flag.Rules[:i], rule.Then.Variant) >= 0 {
			return flag.Rules[:i]
		}
	}
	return flag.Rules
}

func indexOfVariant(rules []evaluator.Rule, variant string) int {
	return slices.IndexFunc(rules, func(r evaluator.Rule) bool { return r.Then.Variant == variant })
}

// targetsOf returns the targeting keys that are listed for a variant.
func targetsOf(flag *evaluator.Flag, variant string) (users []string) {
	if i := indexOfVariant(targetRules(flag), variant); i >= 0 {
		for _, value := range flag.Rules[i].If[0].Values {
			users = append(users, value.AsString())
		}
	}
	return users
}

// addTargets lists users for a variant, and removes them from the other variants, whose rule may come first.
func addTargets(flag *evaluator.Flag, variant string, users []string) {
	for _, other := range flag.Variants {
		if other.Key != variant {
			removeTargets(flag, other.Key, users)
		}
	}
	listed := targetsOf(flag, variant)
	for _, user := range users {
		if !slices.Contains(listed, user) {
			listed = append(listed, user)
		}
	}
	setTargets(flag, variant, listed)
}

func removeTargets(flag *evaluator.Flag, variant string, users []string) {
	setTargets(flag, variant, slices.DeleteFunc(targetsOf(flag, variant), func(user string) bool { return slices.Contains(users, user) }))
}

// setTargets replaces the targets of a variant. Without users it removes their rule.
func setTargets(flag *evaluator.Flag, variant string, users []string) {
	previous, targets := targetsOf(flag, variant), targetRules(flag)
	if slices.Equal(previous, users) {
		return
	}
	i := indexOfVariant(targets, variant)
	if i < 0 {
		i = len(targets)
		stem := merge.TargetRulePrefix + variant
		flag.Rules = slices.Insert(flag.Rules, i, evaluator.Rule{
			ID:   unusedRuleID(flag, stem[:min(len(stem), 100)]),
			If:   []evaluator.Clause{{Attribute: merge.TargetAttribute, Operator: evaluator.OpIn}},
			Then: evaluator.Serve{Variant: variant},
		})
	}
	if len(users) == 0 {
		flag.Rules = slices.Delete(flag.Rules, i, i+1)
		return
	}
	clause := &flag.Rules[i].If[0]
	coercedByAuthor := clause.Coerce && !slices.ContainsFunc(previous, ambiguousPattern.MatchString)
	setClauseValues(clause, users)
	clause.Coerce = clause.Coerce || coercedByAuthor
}
