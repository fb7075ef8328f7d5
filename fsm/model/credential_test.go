package model_test

import (
	"crypto/sha256"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

func TestFormatCredential_FormatIsFrozen(t *testing.T) {
	text := model.FormatCredential(model.TokenServer, "abcdefABCDEF", strings.Repeat("s", 43))
	require.Equal(t, "hst_srv_abcdefABCDEF_sssssssssssssssssssssssssssssssssssssssssss0XU5pS", text)
	kind, id, err := model.ParseCredential(text)
	require.NoError(t, err)
	require.Equal(t, model.TokenServer, kind)
	require.Equal(t, "abcdefABCDEF", id)
	require.Equal(t, id, model.CredentialID(text))
	require.Empty(t, model.CredentialID(text[1:]))
	require.Equal(t, sha256.Sum256([]byte(text)), model.CredentialDigest(text))
	require.Zero(t, testing.AllocsPerRun(100, func() {
		if _, _, err := model.ParseCredential(text); err != nil {
			panic(err)
		}
		model.CredentialDigest(text)
	}))
}

func TestParseCredential_DiagnosesMistypedTokens(t *testing.T) {
	text := model.FormatCredential(model.TokenAdmin, "abcdefABCDEF", strings.Repeat("s", 43))
	for name, c := range map[string]struct{ text, says string }{
		"nothing":          {"", "begins with hst_"},
		"a password":       {"nothing", "begins with hst_"},
		"cut off":          {text[:40], "truncated"},
		"with a line end":  {text + "\n", "extra characters"},
		"an unknown kind":  {model.FormatCredential("xyz", "abcdefABCDEF", strings.Repeat("s", 43)), "KIND"},
		"a changed letter": {strings.Replace(text, "abc", "abd", 1), "a character was changed"},
	} {
		_, _, err := model.ParseCredential(c.text)
		require.ErrorContains(t, err, c.says, name)
	}
	proptest.Check(t, func(t *rapid.T) {
		at := rapid.IntRange(4, len(text)-1).Draw(t, "at")
		other := rapid.SampledFrom([]byte(model.Alphabet)).Filter(func(c byte) bool { return c != text[at] }).Draw(t, "other")
		if _, _, err := model.ParseCredential(text[:at] + string(other) + text[at+1:]); err == nil {
			t.Fatal("one changed character was not found")
		}
	})
}

func FuzzParseCredential(f *testing.F) {
	f.Add(model.FormatCredential(model.TokenClient, "abcdefABCDEF", strings.Repeat("s", 43)))
	f.Add("hst_")
	f.Fuzz(func(t *testing.T, text string) {
		kind, id, err := model.ParseCredential(text)
		if err == nil && !strings.HasPrefix(text, "hst_"+string(kind)+"_"+id+"_") {
			t.Fatalf("%q was read as %s %s", text, kind, id)
		}
	})
}

func TestParseCredential_RejectsMisplacedSeparators(t *testing.T) {
	for name, text := range map[string]string{
		"after the kind": model.FormatCredential("admx", "abcdefABCDE", strings.Repeat("s", 43)),
		"after the ID":   model.FormatCredential(model.TokenAdmin, "abcdefABCDEFG", strings.Repeat("s", 42)),
	} {
		_, _, err := model.ParseCredential(text)
		require.ErrorContains(t, err, "expected hst_KIND_ID_SECRET", name)
	}
}
