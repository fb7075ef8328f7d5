package command

import (
	"fmt"
	"io"

	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"time"
)

// ShowsPages reports whether a command should print a page for a reader, instead of the rows that pipes and -o wide get.
func (a *App) ShowsPages() bool { return a.Output == "table" && output.IsTerminal(a.Stdout) }

// ScopedOptions returns the options with which another command reaches the server and the environment of this one. It is empty, or starts
// with a space.
func (a *App) ScopedOptions() string {
	if a.Target.Environment == "" {
		return a.Target.Options
	}
	return " -e " + output.ShellWord(a.Target.Environment) + a.Target.Options
}

// NewPage returns an empty page for standard output.
func (a *App) NewPage() *output.Page { return a.NewPageFor(a.Stdout) }

// NewPageFor returns an empty page for w. NO_COLOR and TERM=dumb turn its colour off.
func (a *App) NewPageFor(w io.Writer) *output.Page {
	return output.NewPage(w, a.Variables.Raw("NO_COLOR") == "" && a.Variables.Raw("TERM") != "dumb")
}

// ShowPage prints the page that fill writes to standard output.
func (a *App) ShowPage(fill func(p *output.Page)) {
	p := a.NewPage()
	fill(p)
	fmt.Fprint(a.Stdout, p)
}

// ShowsTable reports whether the output is for a reader, and not for a program.
func (a *App) ShowsTable() bool { return IsTable(a.Output) }

// IsTable reports whether a value of -o selects a table.
func IsTable(format string) bool { return format == "table" || format == "wide" }

// Redraw clears the terminal, and prints a title and a table.
func (a *App) Redraw(title string, header []string, rows [][]string) {
	fmt.Fprintf(a.Stdout, output.ClearScreen+"%s  %s\n\n", output.TimeOfDay(time.Now()), title)
	output.Table(a.Stdout, header, rows)
}
