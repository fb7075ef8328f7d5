package provider

import (
	"errors"
	"strings"

	"connectrpc.com/connect"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/client"
)

// rejection is a write that the provider did not send, with its remedy.
type rejection struct{ summary, remedy string }

func (r *rejection) Error() string { return r.summary + ". " + r.remedy }

func stalePlanError(what string) error {
	return &rejection{what + " after the plan was made", "Nothing was written. Plan again to review that change."}
}

func unknownFieldsText(label string) string {
	return "The " + label +
		" has fields that this release of the provider does not know, and would erase. Upgrade the provider to change it."
}

func unknownFieldsError(label string) error {
	return &rejection{"The server is newer than the provider", unknownFieldsText(label)}
}

// errorText returns the message of an error, with the server's hint.
func errorText(err error) string {
	text := err.Error()
	if failed, ok := errors.AsType[*connect.Error](err); ok {
		text = failed.Message()
	}
	if hint := client.Info(err).GetHint(); hint != "" {
		text += "\n\nHint: " + hint
	} else if connect.CodeOf(err) == connect.CodeUnimplemented {
		text += "\n\nHint: the address must be that of a hoist server, not of an edge, and the server must not be older than the provider"
	}
	return text
}

// failed reports whether err is not nil, and adds it to diags. Each invalid field gets a diagnostic at its attribute. d identifies the
// object, and may be nil.
func (t *objectType) failed(diags *diag.Diagnostics, err error, d document) bool {
	if err == nil {
		return false
	}
	if r, ok := errors.AsType[*rejection](err); ok {
		diags.AddError(r.summary, r.remedy)
		return true
	}
	problems, _ := errors.AsType[evaluator.Problems](err)
	for _, p := range client.Info(err).GetProblems() {
		problems = append(problems, evaluator.Problem{Field: p.GetField(), Message: p.GetMessage()})
	}
	for _, p := range problems {
		detail := strings.TrimPrefix(p.Field+": "+p.Message, ": ")
		if name, ok := t.attributeAt(p.Field); ok {
			diags.AddAttributeError(path.Root(name), "Invalid "+name, detail)
		} else {
			diags.AddError("Invalid "+t.name, detail)
		}
	}
	if len(problems) == 0 {
		diags.AddError("The request for "+t.label(d)+" failed", errorText(err))
	}
	return true
}

// attributeAt returns the attribute that contains a JSON pointer. The pointer may begin with the field of the request that holds the
// definition, as /policy/maxStep does.
func (t *objectType) attributeAt(pointer string) (string, bool) {
	tokens := strings.Split(pointer, "/")[1:]
	for _, token := range tokens[:min(2, len(tokens))] {
		for _, name := range []string{snakeCase(token), renamedFields[token]} {
			if _, ok := t.fields.find(name); ok {
				return name, true
			}
		}
	}
	return "", false
}

// renamedFields maps the server's names to attributes that are named differently.
var renamedFields = map[string]string{"for": "expires_in", "environments": "environment"}

// addWarnings adds the warnings of a write. One that begins with a JSON pointer points at its attribute.
func (t *objectType) addWarnings(diags *diag.Diagnostics, w *write) {
	summary := "Review " + t.label(w.target())
	for _, warning := range w.warnings {
		pointer, _, _ := strings.Cut(warning, ": ")
		if name, ok := t.attributeAt(pointer); ok && strings.HasPrefix(pointer, "/") {
			diags.AddAttributeWarning(path.Root(name), summary, warning)
		} else {
			diags.AddWarning(summary, warning)
		}
	}
}
