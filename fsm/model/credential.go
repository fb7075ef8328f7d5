package model

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
)

// A token string has the format hst_<kind>_<id>_<secret><check>: a 3-letter kind, a 12-character ID, a 43-character secret (about 256
// bits), and a 6-character checksum that detects copying errors. It has only letters, digits and underscores, so a double click selects all
// of it.
const (
	credentialPrefix = "hst_"
	credentialKindAt = len(credentialPrefix)
	credentialIDAt   = credentialKindAt + 3 + 1
	credentialBodyAt = credentialIDAt + tokenIDLength + 1
	credentialSecret = 43
	credentialCheck  = 6
	credentialLength = credentialBodyAt + credentialSecret + credentialCheck
)

// TokenIDLength and TokenSecretLength are the lengths of a token's ID and secret, in characters.
const (
	TokenIDLength     = tokenIDLength
	TokenSecretLength = credentialSecret
)

// CredentialSession is the kind in a session credential. The ID in such a credential is that of the session's token.
const CredentialSession TokenKind = "ses"

// Alphabet lists the characters of token IDs and secrets.
const Alphabet = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"

// FormatCredential returns the token string for a kind, ID and secret, including the checksum.
func FormatCredential(kind TokenKind, id, secret string) string {
	text := credentialPrefix + string(kind) + "_" + id + "_" + secret
	check := credentialChecksum(text)
	return text + string(check[:])
}

// ParseCredential returns the kind and ID of a token string. It detects truncated and mistyped tokens, but does not check that the token
// exists.
func ParseCredential(text string) (kind TokenKind, id string, err error) {
	if len(text) < len(credentialPrefix) || text[:len(credentialPrefix)] != credentialPrefix {
		return "", "", errors.New("a token begins with " + credentialPrefix)
	}
	if len(text) != credentialLength {
		return "", "", fmt.Errorf("invalid token: expected %d characters, got %d; it was truncated, or copied with extra characters",
			credentialLength, len(text))
	}
	check := credentialChecksum(text[:credentialLength-credentialCheck])
	if text[credentialLength-credentialCheck:] != string(check[:]) {
		return "", "", errors.New("invalid token: checksum mismatch, so a character was changed; copy it again")
	}
	kind = TokenKind(text[credentialKindAt : credentialIDAt-1])
	if !slices.Contains(TokenKinds(), kind) && kind != CredentialSession ||
		text[credentialIDAt-1] != '_' || text[credentialBodyAt-1] != '_' {
		return "", "", errors.New("invalid token: expected hst_KIND_ID_SECRET, where KIND is adm, srv, cli, edg, brk or trg")
	}
	return kind, text[credentialIDAt : credentialIDAt+tokenIDLength], nil
}

// CredentialID extracts the ID from a token string by position, or returns "" if the length is wrong. A caller that then finds a matching
// digest can skip ParseCredential, which is needed only to diagnose an invalid token.
func CredentialID(text string) string {
	if len(text) != credentialLength {
		return ""
	}
	return text[credentialIDAt : credentialIDAt+tokenIDLength]
}

// CredentialDigest returns the SHA-256 of a token string, which is stored instead of the secret. The secret has about 256 random bits, so a
// slow hash would add no security.
func CredentialDigest(text string) [32]byte {
	var b [credentialLength]byte
	if len(text) == len(b) {
		copy(b[:], text)
		return sha256.Sum256(b[:]) // avoids a heap allocation on every evaluation request
	}
	return sha256.Sum256([]byte(text))
}

// credentialChecksum returns the CRC-32 (IEEE 802.3) of text as six base-62 digits. The loop is inlined because the library function would
// copy every token to the heap.
func credentialChecksum(text string) (check [credentialCheck]byte) {
	n := ^uint32(0)
	for i := range len(text) {
		n = crc32.IEEETable[byte(n)^text[i]] ^ n>>8
	}
	n = ^n
	for i := len(check) - 1; i >= 0; i-- {
		check[i] = Alphabet[n%62]
		n /= 62
	}
	return check
}
