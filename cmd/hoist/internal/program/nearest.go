package program

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/internal/format/phrase"
	"github.com/hoistflags/hoist/internal/format/spelling"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// nearestKey returns the existing key that is closest to the one that a command did not find, or "". code and message are its error's.
func nearestKey(ctx context.Context, a *command.App, c *cobra.Command, code, message string) string {
	if c.Flags().Lookup("addr") == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // the suggestion is optional
	defer cancel()
	typed := slices.Clone(c.Flags().Args())
	for option := range optionLists {
		if f := c.Flags().Lookup(option); f != nil && f.Changed {
			typed = append(typed, f.Value.String())
		}
	}
	lists := [][]string{listCommandFor(c)}
	switch {
	case code == phrase.CodeUnknownEnvironment:
		typed, lists = slices.Insert(typed, 0, a.Target.Environment), [][]string{{"env", "list"}}
	case code == phrase.CodeUnknownFlag:
		lists = [][]string{{"flag", "list"}}
	case strings.Contains(c.Use, "ID|FLAG"):
		lists = append(lists, []string{"flag", "list"})
	}
	var known []string
	for _, list := range lists {
		if list != nil {
			names, _ := listNames(ctx, a, list) // without names there is no suggestion
			known = append(known, names...)
		}
	}
	words := strings.FieldsFunc(message, func(r rune) bool { return strings.ContainsRune(" \"`:;,", r) })
	for _, key := range typed {
		if slices.Contains(words, key) && !slices.Contains(known, key) {
			return spelling.Nearest(key, known)
		}
	}
	return ""
}

// environmentHint returns the remedy for a denial in the default environment if the caller's token is for other environments, or "". It
// does not select one of them, because a write would then reach an environment that the caller has not named.
func environmentHint(ctx context.Context, a *command.App, c *cobra.Command) string {
	if !command.SelectsEnvironment(c) || c.Flags().Changed("env") || a.Target.Environment != remote.DefaultEnvironment {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // the suggestion is optional
	defer cancel()
	n, err := a.Connect()
	if err != nil {
		return ""
	}
	self, err := n.Tokens.Self(ctx, &hoistv1.SelfRequest{})
	environments := self.GetToken().GetEnvironments()
	if err != nil || len(environments) == 0 || slices.Contains(environments, n.Environment) {
		return ""
	}
	return "the same command with -e " + strings.Join(environments, " or -e ")
}

// promotionHint returns the next promotion for an edit of a flag that only an earlier environment has, or "".
func promotionHint(ctx context.Context, a *command.App, c *cobra.Command) string {
	if !slices.Contains([]string{"hoist flag enable", "hoist flag set", "hoist flag target", "hoist flag rule add"}, c.CommandPath()) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // the suggestion is optional
	defer cancel()
	key, options := c.Flags().Arg(0), a.Target.Options
	n, err := a.Connect()
	if err != nil {
		return ""
	}
	environments, _ := listNames(ctx, a, []string{"env", "list"}) // without names there is no suggestion
	for i, source := range slices.Backward(environments[:slices.Index(environments, n.Environment)+1]) {
		got, err := n.Flags.Get(ctx, &hoistv1.GetFlagRequest{Environment: source, Key: key})
		if connect.CodeOf(err) == connect.CodeNotFound {
			continue
		}
		if err != nil || source == n.Environment {
			break
		}
		kind := cmp.Or(got.GetState().GetFlag().GetKind(), "flag")
		return failure.Step(fmt.Sprintf("hoist promotion create %s %s --%s %s --validate%s", source, environments[i+1], kind, key, options),
			"to copy it from "+source)
	}
	return ""
}
