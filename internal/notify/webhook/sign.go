package webhook

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/charset"
)

// The Standard Webhooks headers of a notification.
const (
	HeaderID        = "Webhook-Id" // identical in every retry
	HeaderTimestamp = "Webhook-Timestamp"
	HeaderSignature = "Webhook-Signature"
)

// tolerance is the maximum difference between a signature's timestamp and the verifier's clock.
const tolerance = 5 * time.Minute

// message is the JSON body of a notification.
type message struct {
	Type        string          `json:"type"`
	Timestamp   time.Time       `json:"timestamp"`
	ID          string          `json:"id"`
	Tenant      string          `json:"tenant"`
	Environment string          `json:"environment,omitempty"`
	Subject     string          `json:"subject"`
	Revision    uint64          `json:"revision"`
	Actor       model.Actor     `json:"actor"`
	Data        json.RawMessage `json:"data,omitempty"`
}

// Body returns the JSON body of a notification. It is identical in every retry.
func Body(n *fsm.Notification) ([]byte, error) {
	body, err := json.Marshal(message{
		Type:        n.Kind,
		Timestamp:   time.UnixMilli(n.At).UTC(),
		ID:          n.ID,
		Tenant:      n.Tenant,
		Environment: n.Environment,
		Subject:     n.Subject,
		Revision:    n.Revision,
		Actor:       n.Actor,
		Data:        json.RawMessage(n.Data),
	})
	if err != nil {
		return nil, fmt.Errorf("notification %s: %w", n.ID, err)
	}
	return body, nil
}

// secrets reads the signing keys for every notification, so that they can be rotated without a restart. A notification is signed with every
// key.
func (r receiver) secrets() ([][]byte, error) {
	text, from := os.Getenv(r.SecretEnv), "the variable "+r.SecretEnv
	if r.SecretFile != "" {
		data, err := os.ReadFile(r.SecretFile)
		if err != nil {
			return nil, fmt.Errorf("secret_file: %w", err)
		}
		text, from = string(charset.Decode(data)), "the file "+r.SecretFile
	}
	secrets, err := ParseSecrets(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", from, err)
	}
	return secrets, nil
}

// ParseSecrets parses signing keys, one secret per line: whsec_ followed by base64, or any string of at least 16 bytes. An unprefixed
// secret that is valid base64 yields two keys, its raw bytes and its decoded bytes, because the Standard Webhooks libraries decode every
// secret. Errors never contain a secret.
func ParseSecrets(text string) ([][]byte, error) {
	var out [][]byte
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		encoded, marked := strings.CutPrefix(line, "whsec_")
		key, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(encoded, "="))
		switch {
		case marked && err != nil:
			return nil, errors.New("invalid secret: expected base64 after whsec_")
		case len(line) < 16 || marked && len(key) < 16:
			return nil, errors.New("a secret needs at least 16 bytes; generate one with `openssl rand -hex 32`")
		}
		if !marked {
			out = append(out, []byte(line))
		}
		if err == nil {
			out = append(out, key)
		}
	}
	if len(out) == 0 {
		return nil, errors.New("no secret found")
	}
	return out, nil
}

// sign returns one signature per key, separated by spaces. Each is "v1," followed by the base64 HMAC-SHA256 of "ID.TIMESTAMP.BODY".
func sign(secrets [][]byte, id, timestamp string, body []byte) string {
	var all []string
	for _, key := range secrets {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(id + "." + timestamp + "."))
		mac.Write(body)
		all = append(all, "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	}
	return strings.Join(all, " ")
}

// Verify authenticates a notification on the receiver's side. It returns nil if any signature matches any key and the timestamp is within
// five minutes of now.
func Verify(secrets [][]byte, header http.Header, body []byte, now time.Time) error {
	sent, err := strconv.ParseInt(header.Get(HeaderTimestamp), 10, 64)
	if err != nil {
		return fmt.Errorf("invalid %s: expected Unix seconds", HeaderTimestamp)
	}
	if age := now.Sub(time.Unix(sent, 0)); age > tolerance || age < -tolerance {
		return fmt.Errorf("the signature's timestamp is %s from now, more than %s", age.Round(time.Second), tolerance)
	}
	for given := range strings.FieldsSeq(header.Get(HeaderSignature)) {
		for _, key := range secrets {
			want := sign([][]byte{key}, header.Get(HeaderID), header.Get(HeaderTimestamp), bytes.Clone(body))
			if hmac.Equal([]byte(given), []byte(want)) {
				return nil
			}
		}
	}
	return errors.New("no signature matches: the secret differs, or the body, ID or timestamp was changed")
}
