package program

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/internal/format/phrase"
	"github.com/hoistflags/hoist/internal/format/spelling"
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
		typed, lists = append(typed, a.Target.Environment), [][]string{{"env", "list"}}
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
