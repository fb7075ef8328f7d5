// This file lays out the help: a command's own options, then the options of writes, then one line for the connection options.

package program

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
)

// writeOptions are the options that mean the same for every write, in the order of the help.
var writeOptions = []string{
	"dry-run",
	"comment",
	"change",
	"edit-change",
	"replace-change",
	"start-at",
	"guard",
	"guard-template",
	"if-revision",
	"wait",
	"wait-for",
}

// printHelp is the help function of all commands. On a terminal it wraps text to the width.
func printHelp(c *cobra.Command, _ []string) {
	w, width := c.OutOrStdout(), 0
	if file, ok := w.(*os.File); ok {
		width, _, _ = term.GetSize(int(file.Fd())) // 0 unless it is a terminal
	}
	description := c.Long
	if description == "" {
		description = c.Short
	}
	fmt.Fprintf(w, "%s\n\nUsage:\n", reflow(strings.TrimSpace(description), width))
	if c.HasAvailableSubCommands() {
		fmt.Fprintf(w, "  %s [command]\n", c.CommandPath())
	}
	hasOptions := false
	c.Flags().VisitAll(func(option *pflag.Flag) { hasOptions = hasOptions || option.Name != "help" })
	if !c.HasAvailableSubCommands() || hasOptions {
		fmt.Fprintf(w, "  %s\n", strings.Replace(c.UseLine(), "[flags]", "[options]", 1))
	}
	if len(c.Aliases) > 0 {
		fmt.Fprintf(w, "\nAliases:\n  %s\n", c.NameAndAliases())
	}
	if c.HasExample() {
		fmt.Fprintf(w, "\nExamples:\n%s\n", c.Example)
	}
	printSubcommands(w, c, width)
	printOptions(w, c, width)
	if c.HasAvailableSubCommands() {
		fmt.Fprintf(w, "\nUse \"%s [command] --help\" for more information about a command.\n", c.CommandPath())
	}
}

func printSubcommands(w io.Writer, c *cobra.Command, width int) {
	for _, group := range append(slices.Clone(c.Groups()), &cobra.Group{Title: "Commands:"}) {
		title := "\n" + group.Title + "\n"
		for _, child := range c.Commands() {
			if child.GroupID == group.ID && (child.IsAvailableCommand() || child.Name() == "help") {
				name := fmt.Sprintf("  %-*s ", child.NamePadding(), child.Name())
				fmt.Fprintf(w, "%s%s\n", title, wrapAfter(name, child.Short, width))
				title = ""
			}
		}
	}
}

func printOptions(w io.Writer, c *cobra.Command, width int) {
	connection := (&command.App{}).Remote(&cobra.Command{}).Flags()
	all, own, write := c.Flags(), pflag.NewFlagSet("", pflag.ContinueOnError), pflag.NewFlagSet("", pflag.ContinueOnError)
	connects := all.Lookup("addr") != nil && all.Lookup("addr").Usage == connection.Lookup("addr").Usage
	write.SortFlags = false
	for _, name := range writeOptions {
		if option := all.Lookup(name); option != nil && all.Lookup("dry-run") != nil && all.Lookup("comment") != nil {
			write.AddFlag(option)
		}
	}
	all.VisitAll(func(option *pflag.Flag) {
		// A connection option whose description the command has changed, as some do for --timeout, is its own.
		shared := connection.Lookup(option.Name)
		if write.Lookup(option.Name) == nil && (!connects || shared == nil || shared.Usage != option.Usage) {
			own.AddFlag(option)
		}
	})
	section := func(title string, options *pflag.FlagSet) {
		if options.HasAvailableFlags() {
			fmt.Fprintf(w, "\n%s:\n%s", title, options.FlagUsagesWrapped(width))
		}
	}
	section("Options", own)
	section("Write options", write)
	if !c.HasParent() {
		section("Connection options, for the commands that use a server", connection)
	} else if connects {
		fmt.Fprint(w, "\nConnection options: --addr, --token, --timeout and others; see \"hoist --help\".\n")
	}
}

// reflow wraps the paragraphs of a description to width. Indented lines keep their line breaks, and so does all text if width is 0.
func reflow(text string, width int) string {
	if width == 0 {
		return text
	}
	var lines []string
	continues := false
	for line := range strings.SplitSeq(text, "\n") {
		prose := line != "" && !strings.HasPrefix(line, " ")
		if prose && continues {
			lines[len(lines)-1] += " " + line
		} else {
			lines = append(lines, line)
		}
		continues = prose
	}
	for i, line := range lines {
		if line != "" && !strings.HasPrefix(line, " ") {
			lines[i] = wrapAfter("", line, width)
		}
	}
	return strings.Join(lines, "\n")
}

// wrapAfter is output.WrapAfter for a paragraph of help, whose own line breaks do not count.
func wrapAfter(prefix, text string, width int) string {
	return strings.Join(output.WrapAfter(prefix, strings.Join(strings.Fields(text), " "), width), "\n")
}
