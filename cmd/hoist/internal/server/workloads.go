package server

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/admission/restore"
	"github.com/hoistflags/hoist/transport/signon"
)

// workloads reads workloads_file. It returns nil if that setting is empty.
func (s *settings) workloads() (*signon.Workloads, error) {
	if s.WorkloadsFile == "" {
		return nil, nil
	}
	w, err := signon.ReadWorkloads(s.WorkloadsFile)
	if err != nil {
		return nil, failure.New("fix the file; docs/guides/workload-identity.md has examples",
			"workloads_file %s: %v", s.WorkloadsFile, err)
	}
	return w, nil
}

// maxNamedBindings is how many differing bindings a description names.
const maxNamedBindings = 5

// describeBindingsDifference describes how the bindings of a file differ from the cluster's. It returns "" if they are the same.
func describeBindingsDifference(file *signon.Workloads, state *fsm.State) string {
	var differences []string
	inFile, inCluster := file.Command().Bindings, restore.Bindings(state)
	for _, b := range inFile {
		switch i := slices.IndexFunc(inCluster, func(other fsm.WorkloadBinding) bool { return other.ID == b.ID }); {
		case i < 0:
			differences = append(differences, b.Name+" is only in the file")
		case !restore.SameBinding(b, inCluster[i]):
			differences = append(differences, b.Name+" has other permissions")
		}
	}
	for _, b := range inCluster {
		if !slices.ContainsFunc(inFile, func(other fsm.WorkloadBinding) bool { return other.ID == b.ID }) {
			differences = append(differences, b.Name+" is only in the cluster")
		}
	}
	if !restore.SameLogins(file.Command().Logins, restore.Logins(state)) {
		differences = append(differences, "the logins differ")
	}
	if more := len(differences) - maxNamedBindings; more > 0 {
		differences = append(differences[:maxNamedBindings], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(differences, ", ")
}
