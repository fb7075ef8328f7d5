package flagfiles

import (
	"fmt"
	"strings"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/internal/manifest"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

var ChangeSigns = map[string]string{"create": "+", "update": "~", "delete": "-"}

// ShowChanges prints one line per change in table output. The other formats include the changes in the response.
func ShowChanges(a *command.App, changes []*hoistv1.ManifestChange) {
	if a.Output != "table" {
		return
	}
	var lines strings.Builder // buffered, because there may be 100,000 lines
	for _, change := range changes {
		details := ""
		if len(change.GetLines()) > 0 {
			details = ": " + strings.Join(change.GetLines(), "; ")
		}
		output.Printf(&lines, "%s %s %s%s\n", ChangeSigns[change.GetAction()], change.GetObject(), change.GetKey(), details)
	}
	fmt.Fprint(a.Stdout, lines.String())
}

// ShouldPrune reports whether to delete objects that are not in the files. It returns false if a file was skipped for errors, because that
// file may define any of them.
func ShouldPrune(a *command.App, requested bool, found manifest.Findings) bool {
	if !requested || found.Errors() == 0 {
		return requested
	}
	a.Notef("--prune is ignored, because a file with errors was skipped and its flags would be deleted")
	return false
}
