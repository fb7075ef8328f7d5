package command

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/internal/explain/effect"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// maxReceiptRows limits the rows of the effect that a write prints without -o wide.
const maxReceiptRows = 12

// PrintingEffect is Printing for a command that shows an effect. It adds the format wide, which is table with the details of the effect.
func (a *App) PrintingEffect(c *cobra.Command, formats ...string) *cobra.Command {
	inner := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		a.WidenEffect()
		return inner(cmd, args)
	}
	return a.Printing(c, slices.Insert(slices.Clone(formats), 1, "wide")...)
}

// WidenEffect applies -o wide to the effect, and selects table for the rest of the output.
func (a *App) WidenEffect() {
	a.wideEffect = a.Output == "wide"
	if a.wideEffect {
		a.Output = "table"
	}
}

// ReviewFormat is the format of an effect that a reader checks before it is applied. It has all rows, and always names the flag.
func (a *App) ReviewFormat() effect.Format { return effect.Format{Wide: a.wideEffect, NamesFlag: true} }

// ShowEffect prints an effect in ReviewFormat to standard output. e may be nil.
func (a *App) ShowEffect(e *hoistv1.Effect) { output.PrintEffect(a.Stdout, e, a.ReviewFormat()) }

// NoteEffect prints the effect of a write to standard error, so that standard output stays as scripts parse it.
func (a *App) NoteEffect(receipt *hoistv1.Receipt) {
	format := effect.Format{Wide: a.wideEffect, NamesFlag: receipt.GetItems() > 1}
	if !a.wideEffect {
		format.MaxRows = maxReceiptRows
	}
	output.PrintEffect(a.Stderr, receipt.GetEffect(), format)
}
