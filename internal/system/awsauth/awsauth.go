// Package awsauth retrieves AWS credentials with the default credential chain of the AWS SDK, for S3 and for metric sources.
package awsauth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	"github.com/aws/smithy-go/logging"

	"github.com/hoistflags/hoist/internal/system/credential"
	"github.com/hoistflags/hoist/internal/system/outbound"
)

const (
	// maxAge is the time after which credentials without an expiry are read again, so that rotated files take effect.
	maxAge = time.Minute
	// Hint is the remedy for missing credentials.
	Hint = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use a profile, web identity, or a container or instance role"
)

// Chain is the configuration of the credential chain.
type Chain struct {
	Region  string // for STS, unless the environment or the profile names a region
	Profile string // empty: AWS_PROFILE, or the default profile

	// Proxy sees every request of the chain before it is dialed. Tests use it to confine the chain to their mocks.
	Proxy func(*http.Request) (*url.URL, error)
}

// Retrieve walks the chain. It never falls back to anonymous credentials. Temporary credentials are due for renewal after half of their
// lifetime, which leaves the other half for an outage of their issuer.
func (c Chain) Retrieve(ctx context.Context) (lease credential.Lease[aws.Credentials], err error) {
	provider, err := c.load(ctx)
	if err == nil {
		lease.Value, err = provider.Retrieve(ctx)
	}
	if err != nil {
		return lease, fmt.Errorf("no AWS credentials: %w; %s", err, Hint)
	}
	lease.Refresh = time.Now().Add(maxAge)
	if keys := lease.Value; keys.CanExpire {
		lease.Refresh, lease.Expires = time.Now().Add(time.Until(keys.Expires)/2), keys.Expires
	}
	return lease, nil
}

// Check returns an error if the chain is misconfigured. It does not request credentials.
func (c Chain) Check(ctx context.Context) error {
	_, err := c.load(ctx)
	return err
}

// load resolves which source of credentials applies. It does not request credentials.
func (c Chain) load(ctx context.Context) (aws.CredentialsProvider, error) {
	// AWS_CA_BUNDLE and the short timeouts for instance metadata only work with the SDK's own client type.
	client := awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
		t.TLSClientConfig, t.Proxy, t.DisableKeepAlives = outbound.TLSConfig(), c.Proxy, true
	})
	cfg, err := config.LoadDefaultConfig(ctx, config.WithHTTPClient(client), config.WithDefaultRegion(cmp.Or(c.Region, "us-east-1")),
		config.WithSharedConfigProfile(c.Profile),
		config.WithDefaultsMode(aws.DefaultsModeLegacy), // the mode "auto" would query instance metadata here
		config.WithLogger(logging.Nop{}),
		config.WithEndpointCredentialOptions(func(o *endpointcreds.Options) { o.HTTPClient = client }))
	if err != nil {
		return nil, err
	}
	if aws.IsCredentialsProvider(cfg.Credentials, (*ec2rolecreds.Provider)(nil)) &&
		strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true") {
		return nil, errors.New("none are configured, and AWS_EC2_METADATA_DISABLED rules out an instance role")
	}
	return cfg.Credentials, nil
}
