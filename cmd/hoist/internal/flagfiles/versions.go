package flagfiles

import (
	"fmt"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/recorddiff"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// DiffVersions describes the changes between two versions of a flag or segment.
//
//	flag checkout: enabled false → true
//	flag checkout: rule beta: weight new 25% → 50%
func DiffVersions(object string, from, to *hoistv1.Version) ([]string, error) {
	lines, err := recorddiff.Describe(model.ObjectKind(object), from.GetRecord(), to.GetRecord())
	if err != nil {
		return nil, fmt.Errorf("comparing revisions %d and %d: %w", from.GetRevision(), to.GetRevision(), err)
	}
	return lines, nil
}
