package guardrule

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestDecide_Table(t *testing.T) {
	for name, c := range map[string]struct {
		facts Facts
		want  Row
	}{
		"healthy throughout":                  {Facts{Before: Healthy}, NoFailure},
		"an incident ends":                    {Facts{Before: Failing, Strict: true, Repeats: true}, NoFailure},
		"a disable in an incident, so far":    {Facts{Before: Failing, Mitigation: true, Fails: true, ClearlyWorse: true}, NoFailure},
		"a disable that does not help":        {Facts{Before: Failing, Mitigation: true, Fails: true, FailsAtEnd: true, Strict: true}, MitigationStays},
		"a disable without a baseline":        {Facts{Mitigation: true, Fails: true, FailsAtEnd: true}, MitigationStays},
		"a disable breaks a healthy metric":   {Facts{Before: Healthy, Mitigation: true, Fails: true}, NewFailure},
		"a bad write":                         {Facts{Before: Healthy, Fails: true}, NewFailure},
		"a bad write just after a mitigation": {Facts{Before: Unknown, Fails: true}, NewFailure},
		"the job of a bad commit runs again":  {Facts{Before: Failing, Rising: true, Repeats: true, Fails: true}, RepeatedFailure},
		"a write doubles an outside failure":  {Facts{Before: Failing, Fails: true, ClearlyWorse: true}, WorseFailure},
		"an outside failure is still growing": {Facts{Before: Failing, Rising: true, Fails: true, ClearlyWorse: true}, NoFailure},
		"a repair has time":                   {Facts{Before: Failing, Fails: true, Strict: true}, NoFailure},
		"a requested guard sees no change":    {Facts{Before: Failing, Fails: true, FailsAtEnd: true, Strict: true}, UnimprovedFailure},
		"a write halves the errors": {
			Facts{Before: Failing, Fails: true, FailsAtEnd: true, Strict: true, Improved: true}, EarlierFailureStays,
		},
		"a failure returns in full":       {Facts{Before: Recovered, Fails: true, ClearlyWorse: true}, NoFailure},
		"a small incident after a repair": {Facts{Before: Recovered, Fails: true, Improved: true}, NoFailure},
		"the same, until the end":         {Facts{Before: Recovered, Fails: true, FailsAtEnd: true, Strict: true, Improved: true}, RepairStays},
		"any incident after a disable":    {Facts{Before: Recovered, Mitigation: true, Fails: true}, NoFailure},
		"an unkill fails after a while":   {Facts{Before: Recovered, Repeats: true, Fails: true, Improved: true}, RepeatedFailure},
		"a default guard sees no change":  {Facts{Before: Failing, Fails: true, FailsAtEnd: true}, EarlierFailureStays},
	} {
		t.Run(name, func(t *testing.T) { assert.Equal(t, c.want, Decide(c.facts)) })
	}
}

func TestRow_RevertsUnlessTheWriteStays(t *testing.T) {
	var reverting []Row
	for row := range EarlierFailureStays + 1 {
		if row.Reverts() {
			reverting = append(reverting, row)
		}
	}
	assert.Equal(t, []Row{NewFailure, RepeatedFailure, WorseFailure, UnimprovedFailure}, reverting)
}
