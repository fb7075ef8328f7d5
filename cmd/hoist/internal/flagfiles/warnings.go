package flagfiles

import (
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Warnings returns the messages of the warnings of one kind.
func Warnings(all []*hoistv1.ManifestWarning, kind string) (messages []string) {
	for _, w := range all {
		if w.GetKind() == kind {
			messages = append(messages, w.GetMessage())
		}
	}
	return messages
}

// ShownWarnings returns the warnings that are not informational.
func ShownWarnings(all []*hoistv1.ManifestWarning) (shown []output.ServerWarning) {
	for _, w := range all {
		if !w.GetInformational() {
			shown = append(shown, output.NewWarning(w.GetMessage(), w.GetGroup()))
		}
	}
	return shown
}
