package command

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
)

// Show prints v to standard output in the format selected by -o. Only "wide" includes the last v.Wide columns of the table.
func (a *App) Show(v output.View) error {
	switch a.Output {
	case "json", "yaml":
		return a.ShowMessage(v.Message)
	case "name":
		for _, name := range v.Names {
			fmt.Fprintln(a.Stdout, name)
		}
		return nil
	}
	columns := len(v.Header)
	if a.Output != "wide" {
		columns -= v.Wide
	}
	a.ShowPage(func(p *output.Page) { p.Table(v.Header[:columns], v.Rows) })
	return nil
}

// ShowMessage prints an API message as JSON or YAML.
func (a *App) ShowMessage(m proto.Message) error {
	data, err := output.MessageJSON(m)
	if err != nil {
		return err
	}
	return a.showEncoded(data)
}

// ShowJSON prints a Go value as JSON or YAML, for results that have no API message.
func (a *App) ShowJSON(value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("encoding the output: %w", err)
	}
	return a.showEncoded(data)
}

// showEncoded prints a JSON document indented, or as YAML.
func (a *App) showEncoded(data []byte) error {
	if a.Output == "yaml" {
		return output.YAML(a.Stdout, data)
	}
	var indented bytes.Buffer
	if err := json.Indent(&indented, data, "", "  "); err != nil {
		return fmt.Errorf("encoding the output: %w", err)
	}
	fmt.Fprintln(a.Stdout, indented.String())
	return nil
}

// Print writes human-readable data to standard output. It escapes control characters in args.
func (a *App) Print(format string, args ...any) {
	a.progress.eraseAnd(func() { output.Printf(a.Stdout, format, args...) })
}

// Notef writes a status line to standard error, so that it never mixes with data. It escapes control characters in args. On a terminal,
// it wraps warnings and notes.
func (a *App) Notef(format string, args ...any) {
	text := output.Sprintf(format, args...)
	if strings.HasPrefix(text, "warning: ") || strings.HasPrefix(text, "note: ") {
		text = output.WrapMessage(a.Stderr, text)
	}
	a.progress.eraseAnd(func() { fmt.Fprintln(a.Stderr, text) })
}

// RedrawsInPlace reports whether a command that watches should redraw its table instead of appending lines.
func (a *App) RedrawsInPlace() bool {
	return output.IsTerminal(a.Stdout) && a.ShowsTable()
}
