package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hoistflags/hoist/cmd/hoist/internal/program"
)

// writePages generates a man page for every command from its help. Cobra's generator is not used because it parses help as Markdown.
func writePages(dir, version string, at time.Time) error {
	for name, text := range pages(program.Commands(), at.Format(time.DateOnly), version) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// pages returns the man pages of a command and its descendants, by file name.
func pages(c *cobra.Command, date, version string) map[string]string {
	all := map[string]string{file(c) + ".1": page(c, date, version)}
	for _, child := range c.Commands() {
		if !child.IsAvailableCommand() {
			continue
		}
		for name, text := range pages(child, date, version) {
			all[name] = text
		}
	}
	return all
}

func file(c *cobra.Command) string { return strings.ReplaceAll(c.CommandPath(), " ", "-") }

// page renders one man page in roff. A line that starts with a dot is a request, and \fB and \fP enclose bold text.
func page(c *cobra.Command, date, version string) string {
	var b strings.Builder
	section := func(name string) { b.WriteString(".SH " + name + "\n") }
	fmt.Fprintf(&b, ".TH %q 1 %q %q %q\n", strings.ToUpper(file(c)), date, "hoist "+version, "hoist manual")
	section("NAME")
	b.WriteString(roff(file(c)+" - "+c.Short) + "\n")
	section("SYNOPSIS")
	b.WriteString(`\fB` + roff(c.UseLine()) + "\\fP\n")
	section("DESCRIPTION")
	text := c.Long
	if text == "" {
		text = c.Short + "."
	}
	for _, paragraph := range strings.Split(strings.TrimSpace(text), "\n\n") {
		if strings.HasPrefix(paragraph, "\t") || strings.HasPrefix(paragraph, " ") { // an example or a table: preserve line breaks
			b.WriteString(".PP\n.nf\n" + roff(paragraph) + "\n.fi\n")
		} else {
			b.WriteString(".PP\n" + roff(paragraph) + "\n")
		}
	}
	section("OPTIONS")
	c.InheritedFlags() // merges the parents' flags into Flags
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && f.Name != "help" {
			b.WriteString(option(f))
		}
	})
	b.WriteString(".TP\n\\fB\\-h\\fP, \\fB\\-\\-help\\fP\nshow the help of this command\n")
	if c.Example != "" {
		section("EXAMPLES")
		b.WriteString(".nf\n" + roff(c.Example) + "\n.fi\n")
	}
	section("SEE ALSO")
	b.WriteString(strings.Join(related(c), ", ") + "\n")
	return b.String()
}

func option(f *pflag.Flag) string {
	names := `\fB\-\-` + roff(f.Name) + `\fP`
	if f.Shorthand != "" {
		names = `\fB\-` + f.Shorthand + `\fP, ` + names
	}
	value, usage := pflag.UnquoteUsage(f)
	if value != "" {
		names += ` \fI` + roff(value) + `\fP`
	}
	if f.DefValue != "" && f.DefValue != "0" && f.DefValue != "false" && f.DefValue != "[]" {
		usage += " (default " + f.DefValue + ")"
	}
	return ".TP\n" + names + "\n" + roff(usage) + "\n"
}

// related returns references to the pages of the parent command and the subcommands.
func related(c *cobra.Command) (all []string) {
	if c.HasParent() {
		all = append(all, `\fB`+roff(file(c.Parent()))+`\fP(1)`)
	}
	for _, child := range c.Commands() {
		if child.IsAvailableCommand() {
			all = append(all, `\fB`+roff(file(child))+`\fP(1)`)
		}
	}
	return all
}

// roff escapes text for man. A leading dot or quote would start a request, and a bare - would render as a hyphen that shells do not accept.
func roff(text string) string {
	lines := strings.Split(strings.NewReplacer(`\`, `\e`, "-", `\-`, "`", `\(ga`, "'", `\(aq`, "^", `\(ha`, "~", `\(ti`).Replace(text),
		"\n")
	for i, line := range lines {
		if strings.HasPrefix(line, ".") {
			lines[i] = `\&` + line
		}
	}
	return strings.Join(lines, "\n")
}
