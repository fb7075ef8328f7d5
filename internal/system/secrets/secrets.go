// Package secrets encrypts the values that hoist stores in its replicated state, with the keys of secrets_key_file.
//
// A value is encrypted with AES-256-GCM and a random nonce. Its binding, which names the place where it is stored, is authenticated, so
// a ciphertext cannot be moved to another place. No error contains a key or a value.
package secrets

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
)

const (
	keySize = 32
	idSize  = 6
)

// Keyring holds the keys of a key file. The first key encrypts, and all keys decrypt. It is immutable. A nil Keyring has no keys.
type Keyring struct{ keys []key }

type key struct {
	id   string // derived from the key; not secret
	aead cipher.AEAD
	mac  []byte
}

// NewKey returns a line of a key file with a random key.
func NewKey() []byte {
	raw := make([]byte, keySize)
	rand.Read(raw) // never returns an error
	return append(hex.AppendEncode(nil, raw), '\n')
}

// Parse parses a key file: one key of 64 hex digits per line. Empty lines and lines that start with # are ignored.
func Parse(text string) (*Keyring, error) {
	k := &Keyring{}
	for i, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		raw, err := hex.DecodeString(line)
		if err != nil || len(raw) != keySize {
			return nil, fmt.Errorf("line %d: invalid key: expected 64 hex digits", i+1)
		}
		derived, err := deriveKey(raw)
		if err != nil {
			return nil, err
		}
		k.keys = append(k.keys, derived)
	}
	if len(k.keys) == 0 {
		return nil, errors.New("no key found: expected a line of 64 hex digits")
	}
	return k, nil
}

func deriveKey(raw []byte) (key, error) {
	derived, err := hkdf.Key(sha256.New, raw, nil, "hoist secrets 1", 2*keySize+idSize)
	if err != nil {
		return key{}, err
	}
	block, err := aes.NewCipher(derived[:keySize])
	if err != nil {
		return key{}, err
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	return key{aead: aead, mac: derived[keySize : 2*keySize], id: hex.EncodeToString(derived[2*keySize:])}, err
}

// IDs returns the IDs of the keys in file order.
func (k *Keyring) IDs() (ids []string) {
	if k == nil {
		return nil
	}
	for _, one := range k.keys {
		ids = append(ids, one.id)
	}
	return ids
}

// Encrypt returns the ID of the first key and the ciphertext in base64. k must not be nil.
func (k *Keyring) Encrypt(value, binding string) (keyID, data string) {
	first := k.keys[0]
	return first.id, base64.StdEncoding.EncodeToString(first.aead.Seal(nil, nil, []byte(value), []byte(binding)))
}

// Decrypt reverses Encrypt. It fails if the key is missing, or if the ciphertext or the binding differs.
func (k *Keyring) Decrypt(keyID, data, binding string) (string, error) {
	at := slices.Index(k.IDs(), keyID)
	if at < 0 {
		return "", fmt.Errorf("key %s is not in secrets_key_file", keyID)
	}
	sealed, err := base64.StdEncoding.DecodeString(data)
	if err == nil {
		sealed, err = k.keys[at].aead.Open(nil, nil, sealed, []byte(binding))
	}
	if err != nil {
		return "", errors.New("the encrypted value was altered")
	}
	return string(sealed), nil
}

// Blind replaces a hash of secret values, of at most 32 bytes, with a keyed hash of the same length. Without the key, the result cannot
// be used to check guesses. k must not be nil.
func (k *Keyring) Blind(hash []byte) []byte {
	mac := hmac.New(sha256.New, k.keys[0].mac)
	mac.Write(hash)
	return mac.Sum(nil)[:len(hash)]
}

// URLBinding returns the binding of a notification target's URL.
func URLBinding(tenant, target string) string {
	return "notification/" + tenant + "/" + target + "/url"
}

// SecretBinding returns the binding of a notification target's signing secret.
func SecretBinding(tenant, target string) string {
	return "notification/" + tenant + "/" + target + "/secret"
}
