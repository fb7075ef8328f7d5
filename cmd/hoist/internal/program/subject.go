package program

import (
	"cmp"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// addSubjectArguments lets commands take an option's value as a positional argument: "hoist env freeze production" means "hoist env freeze
// -e production". The argument is copied to the option, so the commands handle only options.
func addSubjectArguments(c *cobra.Command) {
	for _, child := range c.Commands() {
		addSubjectArguments(child)
	}
	names, options := command.SubjectOf(c)
	if len(names) > 0 {
		acceptSubject(c, names, options)
	}
	if check := c.Args; argumentGuesses[c.CommandPath()] != "" {
		c.Args = func(cmd *cobra.Command, args []string) error { return withArgumentGuess(cmd, check(cmd, args)) }
	}
}

// acceptSubject makes a command copy its positional arguments, which have the given placeholders, to the given options.
func acceptSubject(c *cobra.Command, names, options []string) {
	c.Use, c.Args = c.Name()+" ["+strings.Join(names, " ")+"]", command.Between(0, names...)
	inner := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		for i, arg := range args {
			option := cmd.Flags().Lookup(options[i])
			if option.Changed {
				return withArgumentGuess(cmd,
					failure.Usage(cmd, "%q and --%s %s both specify the %s; omit one", arg, option.Name, option.Value, names[i]))
			}
			if err := cmd.Flags().Set(option.Name, arg); err != nil {
				return failure.Usage(cmd, "%s: %s", names[i], err)
			}
		}
		return inner(cmd, nil)
	}
}

// argumentGuesses maps a command with a surplus argument to the command that was probably meant.
var argumentGuesses = map[string]string{
	"hoist diff":             "hoist diff DIR -e ENV for flag files, or hoist promotion diff FROM TO for two environments",
	"hoist flag rule add":    "hoist flag rule add FLAG --if CONDITION --then VARIANT",
	"hoist import":           "hoist import --from SYSTEM FILE",
	"hoist promotion create": "hoist promotion create FROM TO --flag KEY",
}

// withArgumentGuess adds the guess for a command to a usage error, which may be nil.
func withArgumentGuess(cmd *cobra.Command, err error) error {
	if usage, ok := errors.AsType[*failure.Error](err); ok {
		usage.Try = cmp.Or(argumentGuesses[cmd.CommandPath()], usage.Try)
	}
	return err
}
