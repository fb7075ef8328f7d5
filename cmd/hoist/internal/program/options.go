package program

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/internal/admission/freetext"
)

// addOptionChecks makes c and its subcommands trim option values and reject empty ones, so that an unset variable in a script does not
// select everything. See package input.
func addOptionChecks(c *cobra.Command) {
	for _, child := range c.Commands() {
		addOptionChecks(child)
	}
	inner := c.RunE
	if inner == nil {
		return
	}
	c.RunE = func(cmd *cobra.Command, args []string) (err error) {
		cmd.Flags().Visit(func(f *pflag.Flag) {
			if text := f.Value.String(); err == nil && slices.Contains(input.FreeText, f.Name) && !utf8.ValidString(text) {
				err = f.Value.Set(freetext.RepairUTF8(text))
			}
			if err == nil && !slices.Contains(input.MayBeEmpty, f.Name) && !trimOption(f) && f.Annotations[input.EmptyResets] == nil {
				err = failure.Usage(cmd, "--%s is empty; specify a value, or omit the option", f.Name)
			}
		})
		if err != nil {
			return err
		}
		return inner(cmd, args)
	}
}

// warnOfRepeatedOptions warns if a client command gets different values for a single-valued string option, as in "-e dev -e production".
// It is not an error, because scripts may rely on the last value.
func warnOfRepeatedOptions(a *command.App, root *cobra.Command, args []string) {
	c, rest, err := root.Find(args)
	if err != nil || c.Flags().Lookup("addr") == nil {
		return
	}
	options := pflag.NewFlagSet("", pflag.ContinueOnError)
	options.SetOutput(io.Discard)
	options.AddFlagSet(c.Flags())
	values := map[string]string{}
	_ = options.ParseAll(rest, func(f *pflag.Flag, value string) error { // it sets nothing, and the command reports any error
		if earlier, given := values[f.Name]; given && earlier != value && f.Value.Type() == "string" {
			a.Notef("warning: --%s is given more than once; only the last value is used", f.Name)
		}
		values[f.Name] = value
		return nil
	})
}

// trimOption trims the value of an option and reports whether it is non-empty.
func trimOption(f *pflag.Flag) bool {
	if list, ok := f.Value.(pflag.SliceValue); ok && f.Value.Type() == "stringSlice" {
		parts := list.GetSlice()
		for i := range parts {
			parts[i] = input.Trim(parts[i])
		}
		return list.Replace(parts) == nil && strings.Join(parts, "") != ""
	}
	if f.Value.Type() != "string" {
		return true
	}
	text := input.Trim(f.Value.String())
	return f.Value.Set(text) == nil && text != ""
}

// expectedValues describes the valid values of each option type.
var expectedValues = map[string]string{
	"bool": "true or false", "float64": "a number such as 0.5",
	"int": "a whole number", "int64": "a whole number", "uint": "a whole number, 0 or more", "uint64": "a whole number, 0 or more",
}

// describeFlagError returns a readable message for an invalid option. pflag's own message names the Go function that failed.
func describeFlagError(err error) string {
	var bad *pflag.InvalidValueError
	if !errors.As(err, &bad) {
		return err.Error()
	}
	option, value := bad.GetFlag(), bad.GetValue()
	if want := expectedValues[option.Value.Type()]; want != "" {
		return fmt.Sprintf("--%s %s: expected %s", option.Name, value, want)
	}
	return fmt.Sprintf("--%s %s: %s", option.Name, value, bad.Unwrap())
}
