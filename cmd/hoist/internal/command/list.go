package command

import "github.com/hoistflags/hoist/cmd/hoist/internal/output"

// ShowList is Show for a list. On a terminal, an empty table is replaced by a sentence. A pipe still gets the header row.
func (a *App) ShowList(v output.View, ifEmpty string, args ...any) error {
	if len(v.Rows) == 0 && a.ShowsTable() && output.IsTerminal(a.Stdout) {
		a.Print(ifEmpty+"\n", args...)
		return nil
	}
	return a.Show(v)
}
