package access

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// Responses and errors are stored in the rollout log, which every viewer can read. A server that echoes a request must not put a secret
// there.

const (
	redacted = "[redacted]"

	// minRedacted is the length from which a secret is also removed from a successful response. A shorter one, such as the tenant ID 1,
	// would match parts of the data and change the result.
	minRedacted = 6
	// maxRedactedBody is the size limit of a response from a source with secrets, in bytes.
	maxRedactedBody = 32 << 20
	// maxJSONNesting is how many levels of JSON inside JSON strings are decoded. A gateway may quote the response of its backend.
	maxJSONNesting = 4
)

var (
	// credentialHeader matches the names of fixed headers whose values are treated as secrets.
	credentialHeader = regexp.MustCompile(`(?i)auth|key|token|secret|passw|cookie`)
	// misplacedValue matches the part of a decoding error that quotes a value of the file.
	misplacedValue = regexp.MustCompile(`found ".*", expected`)
	// jsonStringContent matches the longest text that is valid between the quotes of a JSON string.
	jsonStringContent = regexp.MustCompile(`(?:[^"\\\x00-\x1f]|\\["\\/bfnrt]|\\u[0-9a-fA-F]{4})+`)
)

// secrets lists the secrets of one request, as they were sent and in their URL encodings.
type secrets []string

func (s *secrets) add(values ...string) {
	for _, value := range values {
		if value != "" {
			*s = append(*s, value, url.QueryEscape(value), url.PathEscape(value))
		}
	}
}

// addHeader adds the value of a header, and its last word in case it begins with a scheme such as Token.
func (s *secrets) addHeader(value string) { s.add(value, value[strings.LastIndex(value, " ")+1:]) }

// redact replaces the secrets with at least minLength bytes in a text.
func (s secrets) redact(text string, minLength int) string {
	var pairs []string
	for _, secret := range slices.SortedFunc(slices.Values(s), func(a, b string) int { return cmp.Compare(len(b), len(a)) }) {
		if len(secret) >= minLength {
			pairs = append(pairs, secret, redacted)
		}
	}
	return replaceDecoded(text, strings.NewReplacer(pairs...), maxJSONNesting)
}

// replaceDecoded applies a replacer to a text and to its decoded JSON strings, because JSON can spell every character in several ways.
// Strings without a match keep their spelling.
func replaceDecoded(text string, replacer *strings.Replacer, levels int) string {
	if levels > 0 && strings.Contains(text, `\`) {
		text = jsonStringContent.ReplaceAllStringFunc(text, func(content string) string {
			var decoded string
			if !strings.Contains(content, `\`) || json.Unmarshal([]byte(`"`+content+`"`), &decoded) != nil {
				return content
			}
			replaced := replaceDecoded(decoded, replacer, levels-1)
			if replaced == decoded {
				return content
			}
			quoted, err := json.Marshal(replaced)
			if err != nil {
				return redacted
			}
			return string(quoted[1 : len(quoted)-1])
		})
	}
	return replacer.Replace(text)
}

// redactResponse removes the secrets from the body, the status text and the target of a redirect. It closes the original body.
func (s secrets) redactResponse(r *http.Response) error {
	if len(s) == 0 {
		return nil
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, maxRedactedBody+1))
	if err = errors.Join(err, r.Body.Close()); err != nil {
		return fmt.Errorf("read the response: %w", err)
	}
	if len(body) > maxRedactedBody {
		return fmt.Errorf("the response is larger than %d MiB", maxRedactedBody>>20)
	}
	r.Status = strings.TrimSpace(fmt.Sprintf("%d %s", r.StatusCode, http.StatusText(r.StatusCode)))
	if location := r.Header.Get("Location"); location != "" {
		r.Header.Set("Location", s.redact(location, 1))
	}
	minLength := 1
	if r.StatusCode/100 == 2 {
		minLength = minRedacted
	}
	body = []byte(s.redact(string(body), minLength))
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	return nil
}

// redactError returns err, or a new error without its causes if the message contains a secret.
func (s secrets) redactError(err error) error {
	if text := s.redact(err.Error(), 1); text != err.Error() {
		return errors.New(text)
	}
	return err
}

// hideAddress removes the addresses from a network error, because the API reveals only the name of a source.
func hideAddress(err error, host string) error {
	text := err.Error()
	if op, ok := errors.AsType[*net.OpError](err); ok {
		text = strings.Replace(text, op.Error(), op.Op+": "+op.Err.Error(), 1)
	}
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		text = strings.Replace(text, dns.Error(), "DNS lookup: "+dns.Err, 1)
	}
	if strings.ContainsAny(host, ".:") { // a host such as token could be a word of the message
		text = strings.ReplaceAll(text, host, "its host")
	}
	return errors.New(text)
}
