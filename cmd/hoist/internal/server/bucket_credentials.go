package server

import (
	"context"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/hoistflags/hoist/internal/system/awsauth"
	"github.com/hoistflags/hoist/internal/system/credential"
)

// credentialsProxy sees every request of the chain before it is dialed. Tests replace it to confine the chain to their mocks.
var credentialsProxy = http.ProxyFromEnvironment

// awsChain adapts the default credential chain of the AWS SDK to minio-go, which serializes the calls.
type awsChain struct {
	region string // for STS, unless the environment or the profile names a region
	cache  credential.Cache[aws.Credentials]
}

func (c *awsChain) config() awsauth.Chain {
	return awsauth.Chain{Region: c.region, Proxy: credentialsProxy}
}

// RetrieveWithCredContext implements credentials.Provider. It never falls back to anonymous requests.
func (c *awsChain) RetrieveWithCredContext(caller *credentials.CredContext) (credentials.Value, error) {
	ctx := context.Background()
	if caller != nil && caller.Context != nil {
		ctx = caller.Context
	}
	keys, err := c.cache.Get(ctx, "", c.config().Retrieve)
	if err != nil {
		return credentials.Value{}, err
	}
	return credentials.Value{AccessKeyID: keys.AccessKeyID, SecretAccessKey: keys.SecretAccessKey, SessionToken: keys.SessionToken,
		SignerType: credentials.SignatureV4}, nil
}

// Retrieve implements credentials.Provider.
func (c *awsChain) Retrieve() (credentials.Value, error) { return c.RetrieveWithCredContext(nil) }

// IsExpired implements credentials.Provider. It is always true, so that only the cache decides when to renew.
func (c *awsChain) IsExpired() bool { return true }
