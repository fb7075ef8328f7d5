package access

import (
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/hoistflags/hoist/internal/format/charset"
)

// authMethod provides the Authorization header of an entry.
type authMethod interface {
	// init validates the settings and reads the files once. It sends no request; later ones go through transport.
	init(transport http.RoundTripper) error
	// authenticate sets the header on an otherwise complete request with the given body, and adds every secret that it uses to sent.
	authenticate(r *http.Request, body []byte, sent *secrets) error
}

// readText returns the content of a file without surrounding white space. field names the setting in errors.
func readText(field, path string) (string, error) {
	if path == "" {
		return "", fmt.Errorf("%s is required", field)
	}
	data, err := os.ReadFile(path)
	if pathErr, ok := errors.AsType[*os.PathError](err); ok {
		err = pathErr.Err // a common mistake is to write the secret in place of its path
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w; expected the path of a readable file", field, err)
	}
	return strings.TrimSpace(string(charset.Decode(data))), nil
}

// readSecret is like readText, but rejects an empty file.
func readSecret(field, path string) (string, error) {
	secret, err := readText(field, path)
	if err == nil && secret == "" {
		return "", fmt.Errorf("%s: the file is empty", field)
	}
	return secret, err
}

// bearerToken is the path of a file with a token. An empty file sends no token.
type bearerToken string

func (b bearerToken) init(http.RoundTripper) error {
	_, err := readText("bearer_token_file", string(b))
	return err
}

func (b bearerToken) authenticate(r *http.Request, _ []byte, sent *secrets) error {
	token, err := readText("bearer_token_file", string(b))
	if token != "" {
		sent.add(token)
		r.Header.Set("Authorization", "Bearer "+token)
	}
	return err
}

// basicAuth is HTTP basic authentication.
type basicAuth struct {
	Username     string `yaml:"username"`
	PasswordFile string `yaml:"password_file"`
}

func (b *basicAuth) init(http.RoundTripper) error {
	if b.Username == "" || strings.Contains(b.Username, ":") {
		return errors.New("basic_auth: username is required, and must not contain a colon")
	}
	_, err := readSecret("basic_auth: password_file", b.PasswordFile)
	return err
}

func (b *basicAuth) authenticate(r *http.Request, _ []byte, sent *secrets) error {
	password, err := readSecret("basic_auth: password_file", b.PasswordFile)
	if err != nil {
		return err
	}
	sent.add(password, basicCredentials(b.Username, password))
	r.SetBasicAuth(b.Username, password)
	return nil
}

// basicCredentials returns a user and a password as they appear in an Authorization header.
func basicCredentials(user, password string) string {
	return base64.StdEncoding.EncodeToString([]byte(user + ":" + password))
}

// clientCertificate is the certificate for mutual TLS.
type clientCertificate struct {
	CertFile string `yaml:"cert_file"`
	KeyFile  string `yaml:"key_file"`
}

// load is a tls.Config.GetClientCertificate function, so every new connection uses the current files.
func (c *clientCertificate) load(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	certificate, err := readSecret("tls: cert_file", c.CertFile)
	if err != nil {
		return nil, err
	}
	key, err := readSecret("tls: key_file", c.KeyFile)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair([]byte(certificate), []byte(key))
	if err != nil {
		return nil, fmt.Errorf("cert_file and key_file: %w", err)
	}
	return &pair, nil
}
