package access

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"maps"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	signer "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/hoistflags/hoist/internal/system/awsauth"
	"github.com/hoistflags/hoist/internal/system/credential"
)

// sigV4 signs requests with AWS Signature Version 4.
type sigV4 struct {
	Region              string `yaml:"region"`
	Service             string `yaml:"service"` // default: aps, which is Amazon Managed Service for Prometheus
	Profile             string `yaml:"profile"`
	AccessKeyID         string `yaml:"access_key_id"` // empty: the server's own AWS identity
	SecretAccessKeyFile string `yaml:"secret_access_key_file"`

	chain credential.Cache[aws.Credentials]
}

func (s *sigV4) init(http.RoundTripper) error {
	switch {
	case s.Region == "":
		return errors.New("sigv4: region is required")
	case s.AccessKeyID == "" && s.SecretAccessKeyFile == "":
		return nil
	case s.AccessKeyID == "" || s.Profile != "":
		return errors.New("sigv4: set access_key_id with secret_access_key_file, or profile, or neither")
	}
	_, err := s.credentials(context.Background())
	return err
}

// credentials returns the keys of the entry, or else those of the default chain. The chain does not use the guarded transport: instance and
// container roles come from metadata endpoints, and neither a plan nor the file can choose its addresses.
func (s *sigV4) credentials(ctx context.Context) (aws.Credentials, error) {
	if s.AccessKeyID != "" {
		secret, err := readSecret("sigv4: secret_access_key_file", s.SecretAccessKeyFile)
		return aws.Credentials{AccessKeyID: s.AccessKeyID, SecretAccessKey: secret}, err
	}
	return s.chain.Get(ctx, "", awsauth.Chain{Region: s.Region, Profile: s.Profile, Proxy: http.ProxyFromEnvironment}.Retrieve)
}

func (s *sigV4) authenticate(r *http.Request, body []byte, sent *secrets) error {
	keys, err := s.credentials(r.Context())
	if err != nil {
		return err
	}
	// The Prometheus client sets a header without a value, which would be signed but not sent.
	maps.DeleteFunc(r.Header, func(_ string, values []string) bool { return len(values) == 0 })
	sum := sha256.Sum256(body)
	err = signer.NewSigner().SignHTTP(r.Context(), keys, r, hex.EncodeToString(sum[:]), cmp.Or(s.Service, "aps"), s.Region, time.Now())
	sent.add(keys.SecretAccessKey, keys.SessionToken) // AWS quotes the session token in its response to a wrong signature
	sent.addHeader(r.Header.Get("Authorization"))
	return err
}
