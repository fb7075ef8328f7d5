// This file lays out the help. --help prints a summary, the examples and the command's own options; "hoist help" adds everything else.

package program

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"regexp"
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
	"auto-apply",
	"start-at",
	"timezone",
	"guard",
	"guard-template",
	"if-revision",
	"wait",
	"wait-for",
}

// commonWriteOptions holds the write options that the short help names.
var commonWriteOptions = map[string]string{
	"dry-run": "--dry-run", "comment": "--comment REASON", "change": "--change TITLE (for approval)", "start-at": "--start-at TIME",
	"guard": "--guard DURATION", "wait": "--wait",
}

// commonCommands are the commands of a new user's first week, in the order of the help.
var commonCommands = [][2]string{
	{"dev", "Run a server on this machine"},
	{"flag create", "Create a flag, or a config with one value"},
	{"flag list", "List the flags; flag get shows one"},
	{"flag enable", "Turn a flag on; flag disable turns it off"},
	{"flag set", "Change a flag's default, percentage split or value"},
	{"flag target", "Serve a variant to individual users"},
	{"flag rule add", "Serve a variant to the users who meet a condition"},
	{"flag kill", "Turn a flag off at once, in an incident"},
	{"eval", "Show what a user gets, and why"},
	{"rollout start", "Release in steps, with automatic rollback"},
	{"promotion create", "Copy flags to another environment"},
	{"token create", "Create a token for an application or an operator"},
}

func helpCommand() *cobra.Command {
	return &cobra.Command{
		Use: "help [COMMAND]", Short: "Show the whole description and all options of a command", GroupID: "other",
		ValidArgsFunction: func(c *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
			if parent, _, err := c.Root().Find(args); err == nil {
				for _, child := range parent.Commands() {
					if child.IsAvailableCommand() {
						names = append(names, child.Name())
					}
				}
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(c *cobra.Command, args []string) error {
			topic, _, err := c.Root().Find(expandShortcut(c.Root(), args))
			if err == nil {
				topic.InitDefaultHelpFlag()
				printHelp(topic, true)
			}
			return err
		},
	}
}

// summaryPattern matches the first two sentences of a paragraph, or its only sentence.
var summaryPattern = regexp.MustCompile(`(?s)^(?:.*?\.(?:\s|$)){1,2}`)

// summarize returns the first sentences of a command's description.
func summarize(c *cobra.Command) string {
	paragraph, _, _ := strings.Cut(strings.TrimSpace(c.Long), "\n\n")
	return cmp.Or(summaryPattern.FindString(paragraph), c.Short)
}

// printHelp prints the short or the full help of a command. On a terminal it wraps text to the width.
func printHelp(c *cobra.Command, full bool) {
	w, width := c.OutOrStdout(), 0
	if file, ok := w.(*os.File); ok {
		width, _, _ = term.GetSize(int(file.Fd())) // 0 unless it is a terminal
	}
	description := summarize(c)
	if full {
		description = cmp.Or(c.Long, c.Short)
	}
	fmt.Fprintln(w, reflow(strings.TrimSpace(description), width))
	if c.HasExample() {
		fmt.Fprintf(w, "\nExamples:\n%s\n", c.Example)
	}
	if !c.HasParent() && !full {
		printOverview(w, c, width)
		return
	}
	fmt.Fprint(w, "\nUsage:\n")
	if c.HasAvailableSubCommands() {
		fmt.Fprintf(w, "  %s [command]\n", c.CommandPath())
	}
	hasOptions := false
	c.Flags().VisitAll(func(option *pflag.Flag) { hasOptions = hasOptions || option.Name != "help" })
	if !c.HasAvailableSubCommands() || hasOptions {
		fmt.Fprintf(w, "  %s\n", strings.Replace(c.UseLine(), "[flags]", "[options]", 1))
	}
	if len(c.Aliases) > 0 && full {
		fmt.Fprintf(w, "\nAliases:\n  %s\n", c.NameAndAliases())
	}
	printSubcommands(w, c, width)
	printOptions(w, c, width, full)
	if !full && (len(description) < len(c.Long) || c.Flags().Lookup("addr") != nil) {
		fmt.Fprintf(w, "\nMore details: hoist help %s\n", strings.TrimPrefix(c.CommandPath(), "hoist "))
	}
}

// printOverview describes the common commands, and names all commands.
func printOverview(w io.Writer, root *cobra.Command, width int) {
	fmt.Fprint(w, "\nCommon commands:\n")
	for _, common := range commonCommands {
		fmt.Fprintln(w, wrapAfter(fmt.Sprintf("  %-18s", common[0]), common[1], width))
	}
	fmt.Fprint(w, "\nAll commands:\n")
	for _, group := range root.Groups() {
		var names []string
		for _, child := range root.Commands() {
			if child.GroupID == group.ID && child.IsAvailableCommand() {
				names = append(names, child.Name())
			}
		}
		fmt.Fprintln(w, wrapAfter("  "+group.Title+" ", strings.Join(names, ", "), width))
	}
	fmt.Fprint(w, "\nUse \"hoist COMMAND --help\" for examples, and \"hoist help\" for all summaries.\n")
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

func printOptions(w io.Writer, c *cobra.Command, width int, full bool) {
	connection := (&command.App{}).Remote(&cobra.Command{}).Flags()
	all, own, write := c.Flags(), pflag.NewFlagSet("", pflag.ContinueOnError), pflag.NewFlagSet("", pflag.ContinueOnError)
	connects := all.Lookup("addr") != nil && all.Lookup("addr").Usage == connection.Lookup("addr").Usage
	write.SortFlags = false
	var writeNames []string
	for _, name := range writeOptions {
		if name == "timezone" && (all.Lookup("start-at") == nil || all.Lookup("until") != nil) ||
			name == "wait" && all.Lookup("wait-through-pause") != nil { // here it serves the command's own options
			continue
		}
		if option := all.Lookup(name); option != nil && all.Lookup("dry-run") != nil && all.Lookup("comment") != nil {
			write.AddFlag(option)
			if usage, isCommon := commonWriteOptions[name]; isCommon && (name != "comment" || all.Lookup("reason") == option) {
				writeNames = append(writeNames, usage)
			}
		}
	}
	all.VisitAll(func(option *pflag.Flag) {
		// A connection option whose description the command has changed, as some do for --timeout, is its own.
		shared := connection.Lookup(option.Name)
		if (full || option.Name != "help") && write.Lookup(option.Name) == nil &&
			(!connects || shared == nil || shared.Usage != option.Usage) {
			own.AddFlag(option)
		}
	})
	section := func(title string, options *pflag.FlagSet) {
		if options.HasAvailableFlags() {
			fmt.Fprintf(w, "\n%s:\n", title)
			printOptionList(w, options, width)
		}
	}
	section("Options", own)
	if full {
		section("Write options", write)
		if connects || !c.HasParent() {
			section("Connection options, for the commands that use a server", connection)
		}
	} else if connects {
		fmt.Fprintln(w)
		if len(writeNames) > 0 {
			fmt.Fprintln(w, wrapAfter("Write options: ", strings.Join(writeNames, ", "), width))
		}
		fmt.Fprintln(w, "Connection options: --addr, --token, --context, --timeout")
	}
}

// printOptionList prints each option with its description. Unlike pflag's own list, it shows no value for a boolean option.
func printOptionList(w io.Writer, options *pflag.FlagSet, width int) {
	var rows [][2]string
	nameWidth := 0
	options.VisitAll(func(option *pflag.Flag) {
		if option.Hidden {
			return
		}
		value, usage := pflag.UnquoteUsage(option)
		name := "    --" + option.Name
		if option.Shorthand != "" {
			name = "-" + option.Shorthand + ", --" + option.Name
		}
		if option.Value.Type() != "bool" {
			name += " " + strings.TrimSuffix(value, "Array")
		}
		if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, option.DefValue) {
			usage += " (default " + option.DefValue + ")"
		}
		rows, nameWidth = append(rows, [2]string{name, usage}), max(nameWidth, len(name))
	})
	for _, row := range rows {
		fmt.Fprintln(w, wrapAfter(fmt.Sprintf("  %-*s  ", nameWidth, row[0]), row[1], width))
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
