package fsm

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

func TestVersionLeaf_CoversOrigins(t *testing.T) {
	e, seen := &Environment{}, map[hashSum]bool{}
	for _, v := range []*itemVersion{
		{}, {origin: &definitionOrigin{revision: 1}}, {origin: &definitionOrigin{revision: 2}},
		{Version: Version{Origin: &ChangeOrigin{digest: digest{1}}}}, {Version: Version{Origin: &ChangeOrigin{digest: digest{2}}}},
	} {
		leaf := versionLeaf(e, "flag/a", v)
		require.False(t, seen[leaf])
		seen[leaf] = true
	}
}

func TestChangeLeaf_CoversCommands(t *testing.T) {
	leaf := func(encoded string) hashSum {
		return changeLeaf(&Environment{}, &Change{detail: newDetail(nil, []byte(encoded), nil)})
	}
	require.NotEqual(t, leaf("one"), leaf("other"))
}

func TestWithoutErrorText_KeepsOnlyTextOfUsers(t *testing.T) {
	change := func(status ChangeStatus, cause, message string) *Change {
		validation := func() *Validation { return &Validation{Findings: []Finding{{Code: "drift", Message: message}}} }
		return &Change{Status: status, Cause: cause, Promotion: &Promotion{Validation: validation()}, Events: []ChangeEvent{
			{To: ChangeValidated, Comment: "again", Previous: &ChangePrevious{Validation: validation()}}, {To: status, Comment: cause},
		}}
	}
	failed := change(ChangeFailed, "an error", "a finding")
	require.Equal(t, change(ChangeFailed, "", ""), failed.withoutErrorText())
	require.Equal(t, change(ChangeFailed, "an error", "a finding"), failed, "the original is unchanged")
	require.Equal(t, change(ChangeRejected, "a comment", ""), change(ChangeRejected, "a comment", "a finding").withoutErrorText())
}

func TestErrorCodes_OmitText(t *testing.T) {
	moved := problem("/commands/0", "change.moved", "text")
	require.Equal(t, "CONFLICT: change.moved", errorCodes(&model.Error{Kind: model.KindConflict, Problems: slices.Concat(moved, moved)}))
	require.Equal(t, string(model.KindInternal), errorCodes(errors.New("text")))
}

func TestErrorText_KeepsReleasedWordingOfProblems(t *testing.T) {
	problems := problem("/key", "code", messageText{Current: "new wording", Stored: "old wording"})
	text := errorText(fmt.Errorf("wrapped: %w", problems))
	require.Equal(t, messageText{Current: "wrapped: " + problems.Error(), Stored: strings.Replace(text.Current, "new", "old", 1)}, text)
}

func TestOriginAfterWrite_StartsAnewAfterDeletion(t *testing.T) {
	deleted := definitionOrigin{killed: true, matchesFiles: true}
	require.Zero(t, deleted.afterWrite(&itemVersion{}, &itemVersion{Version: Version{Verb: verbPutFlag, Record: []byte("{}")}}))
}

func TestEquivalentServes_ComparesRulesAndDefault(t *testing.T) {
	const plain, withRule = `{"key":"a","default":{"variant":"on"}}`, `{"key":"a","rules":[{"id":"r"}],"default":{"variant":"on"}}`
	require.True(t, equivalentServes([]byte(plain), []byte(strings.Replace(plain, `"a"`, `"b"`, 1))))
	require.False(t, equivalentServes([]byte(plain), []byte(withRule)))
	require.False(t, equivalentServes([]byte(withRule), []byte(plain)))
}

func TestCompileError_QuotesErrorWithoutProblems(t *testing.T) {
	d, edit := &draft{env: &Environment{}}, &itemEdit{kind: model.ObjectFlag, key: "a"}
	require.Equal(t, "the definition does not compile: text", d.compileError(edit, errors.New("text")).Detail)
	problems := problem("/key", "code", "text")
	require.Equal(t, problems, d.compileError(edit, problems).Problems)
}

func TestEncodeDefinition_RejectsInvalidUTF8(t *testing.T) {
	_, err := encodeDefinition(model.Scope{}, "flag", []byte("{\"key\":\"\xff\"}"))
	require.ErrorContains(t, err, "the flag is not UTF-8")
}
