package operations

import (
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/admission/freetext"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

// A bulk kill stores its reason once per flag. The reason is shortened so that all copies fit in maxBulkReasons bytes, and cannot make the
// kill too large for the server's memory.
const (
	maxBulkReasons = 1 << 20
	minBulkReason  = 128
)

// textNormalizer normalizes the free text of one write, and collects a warning for each field that it changes.
type textNormalizer struct{ warnings problem.List }

func (n *textNormalizer) normalize(field string, text *string, format freetext.Format) {
	normalized, truncated := freetext.Normalize(*text, format)
	if normalized == *text {
		return
	}
	*text = normalized
	warning := problem.New(problem.TextChanged, "line breaks or unprintable characters in the %s were replaced", field)
	if truncated {
		warning = problem.New(problem.TextChanged, "the %s was truncated to %d bytes", field, format.MaxBytes)
	}
	if !slices.Contains(n.warnings, warning) {
		n.warnings = append(n.warnings, warning)
	}
}

// normalizeReason is normalize for a text that can justify an emergency change. A blank reason is the same as none.
func (n *textNormalizer) normalizeReason(field string, text *string, format freetext.Format) {
	if freetext.IsBlank(*text) {
		*text = ""
	}
	n.normalize(field, text, format)
}

// normalizeOptions changes opts in place. opts may be nil.
func (n *textNormalizer) normalizeOptions(opts *hoistv1.WriteOptions) {
	if opts != nil {
		n.normalizeReason("comment", &opts.Comment, freetext.Comment)
		n.normalize("title", &opts.ChangeTitle, freetext.Title)
	}
}

// normalizeCommand returns cmd with its free text normalized. It changes the commands of a batch in place.
func (n *textNormalizer) normalizeCommand(cmd fsm.Command) fsm.Command {
	switch c := cmd.(type) {
	case fsm.Batch:
		n.normalizeKills(c.Commands)
		if last := len(c.Commands) - 1; warnings.MayLaunch(c) {
			c.Commands[last] = n.normalizeCommand(c.Commands[last])
		}
	case fsm.Kill:
		n.normalizeReason("reason", &c.Reason, freetext.Reason)
		return c
	case fsm.KillRollouts:
		n.normalizeReason("reason", &c.Reason, freetext.Reason)
		return c
	case fsm.TransitionRollout:
		n.normalizeReason("reason", &c.Reason, freetext.Reason)
		return c
	case fsm.TransitionExperiment:
		n.normalizeReason("reason", &c.Reason, freetext.Reason)
		return c
	case fsm.Freeze:
		n.normalizeReason("reason", &c.Reason, freetext.Reason)
		return c
	case fsm.RevokeToken:
		n.normalizeReason("reason", &c.Reason, freetext.Reason)
		return c
	case fsm.OffboardMember:
		n.normalizeReason("reason", &c.Reason, freetext.Reason)
		return c
	case fsm.OpenChange:
		n.normalize("title", &c.Title, freetext.Title)
		n.normalize("notes", &c.Notes, freetext.Notes)
		return c
	case fsm.OpenPromotion:
		n.normalize("notes", &c.Notes, freetext.Notes)
		return c
	case fsm.TransitionChange:
		n.normalize("review comment", &c.Comment, freetext.Notes)
		return c
	case fsm.RequestReview:
		n.normalize("review comment", &c.Comment, freetext.Notes)
		return c
	}
	return cmd
}

// normalizeKills normalizes the reasons of the kills in a batch. They usually share one reason, which is read once.
func (n *textNormalizer) normalizeKills(commands []fsm.Command) {
	format := freetext.Format{MaxBytes: min(freetext.Reason.MaxBytes, max(minBulkReason, maxBulkReasons/max(len(commands), 1)))}
	var original, normalized string
	for i, cmd := range commands {
		kill, ok := cmd.(fsm.Kill)
		if !ok {
			continue
		}
		if kill.Reason != original {
			original, normalized = kill.Reason, kill.Reason
			n.normalizeReason("reason", &normalized, format)
		}
		kill.Reason = normalized
		commands[i] = kill
	}
}
