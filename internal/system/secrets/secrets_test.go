package secrets

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var keyA, keyB = strings.Repeat("ab", 32), strings.Repeat("cd", 32)

func mustParseKeyring(t *testing.T, text string) *Keyring {
	k, err := Parse(text)
	require.NoError(t, err)
	return k
}

func TestKeyring_DecryptsOnlyWithSameBinding(t *testing.T) {
	k, binding := mustParseKeyring(t, keyA), URLBinding("acme", "chat")
	id, data := k.Encrypt("https://chat.test/token", binding)
	value, err := k.Decrypt(id, data, binding)
	require.NoError(t, err)
	require.Equal(t, "https://chat.test/token", value)
	_, again := k.Encrypt(value, binding)
	require.NotEqual(t, data, again, "the nonce is random")

	for _, other := range []string{URLBinding("globex", "chat"), URLBinding("acme", "ci"), SecretBinding("acme", "chat")} {
		_, err = k.Decrypt(id, data, other)
		require.ErrorContains(t, err, "altered", other)
	}
	raw, err := base64.StdEncoding.DecodeString(data)
	require.NoError(t, err)
	raw[len(raw)/2] ^= 1
	for _, damaged := range []string{base64.StdEncoding.EncodeToString(raw), "", "AAAA", "not base64"} {
		_, err = k.Decrypt(id, damaged, binding)
		require.ErrorContains(t, err, "altered")
	}
}

func TestKeyring_FirstKeyEncryptsAndAllDecrypt(t *testing.T) {
	oldID, data := mustParseKeyring(t, keyA).Encrypt("value", "place")
	both := mustParseKeyring(t, "# new\r\n"+keyB+"\r\n\r\n  "+strings.ToUpper(keyA))
	value, err := both.Decrypt(oldID, data, "place")
	require.NoError(t, err)
	require.Equal(t, "value", value)
	newID, _ := both.Encrypt("value", "place")
	require.Equal(t, []string{newID, oldID}, both.IDs())

	for _, without := range []*Keyring{mustParseKeyring(t, keyB), nil} {
		_, err = without.Decrypt(oldID, data, "place")
		require.EqualError(t, err, "key "+oldID+" is not in secrets_key_file")
	}
}

// Backups hold such ciphertexts, so the key derivation and the format must never change. The vector is from another implementation.
func TestKeyring_DecryptsStoredFormat(t *testing.T) {
	value, err := mustParseKeyring(t, keyA).Decrypt("1abfdb134abc",
		"BwcHBwcHBwcHBwcHHeWMxP1S8QC+K0xPgjvX+2ufKvf1hbQtauxR5GsRysoPtOklmbRj", URLBinding("acme", "chat"))
	require.NoError(t, err)
	require.Equal(t, "https://chat.test/token", value)
}

func TestKeyring_BlindDependsOnKeyAndInput(t *testing.T) {
	hash := []byte("0123456789abcdef")
	blinded := mustParseKeyring(t, keyA).Blind(hash)
	require.Len(t, blinded, len(hash))
	require.Equal(t, blinded, mustParseKeyring(t, keyA).Blind(hash))
	require.NotEqual(t, blinded, mustParseKeyring(t, keyB).Blind(hash))
	require.NotEqual(t, blinded, mustParseKeyring(t, keyA).Blind([]byte("0123456789abcdeg")))
}

func TestParse_RejectsInvalidFiles(t *testing.T) {
	for text, want := range map[string]string{
		"":                       "no key found: expected a line of 64 hex digits",
		"# comment\n":            "no key found: expected a line of 64 hex digits",
		keyA[2:]:                 "line 1: invalid key: expected 64 hex digits",
		keyA + "\nzz" + keyB[2:]: "line 2: invalid key: expected 64 hex digits",
	} {
		_, err := Parse(text)
		require.EqualError(t, err, want)
	}
	require.NotEqual(t, mustParseKeyring(t, string(NewKey())).IDs(), mustParseKeyring(t, string(NewKey())).IDs())
}
