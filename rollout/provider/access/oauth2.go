package access

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/hoistflags/hoist/internal/system/credential"
)

// maxTokenAge is how long an access token without an expiry is reused.
const maxTokenAge = time.Hour

// oauth2Client obtains access tokens with the OAuth 2.0 client credentials grant.
type oauth2Client struct {
	TokenURL         string            `yaml:"token_url"`
	ClientID         string            `yaml:"client_id"`
	ClientSecretFile string            `yaml:"client_secret_file"`
	Scopes           []string          `yaml:"scopes"`
	EndpointParams   map[string]string `yaml:"endpoint_params"`

	host   string // of TokenURL
	client *http.Client
	token  credential.Cache[*oauth2.Token]
}

func (o *oauth2Client) init(transport http.RoundTripper) error {
	at, err := parseHTTPURL(o.TokenURL)
	if err == nil {
		err = checkHost(at.Hostname())
	}
	if err != nil {
		return fmt.Errorf("oauth2: token_url: %w", err)
	}
	if o.ClientID == "" {
		return errors.New("oauth2: client_id is required")
	}
	// A redirect would send the client secret to an address that is not in the file.
	o.client = &http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	o.host = at.Hostname()
	_, err = readSecret("oauth2: client_secret_file", o.ClientSecretFile)
	return err
}

func (o *oauth2Client) authenticate(r *http.Request, _ []byte, sent *secrets) error {
	secret, err := readSecret("oauth2: client_secret_file", o.ClientSecretFile)
	if err != nil {
		return err
	}
	sent.add(secret, basicCredentials(url.QueryEscape(o.ClientID), url.QueryEscape(secret)))
	token, err := o.token.Get(r.Context(), secret, func(ctx context.Context) (tokenLease, error) { return o.requestToken(ctx, secret) })
	if err != nil {
		return err
	}
	sent.add(token.AccessToken)
	token.SetAuthHeader(r)
	return nil
}

type tokenLease = credential.Lease[*oauth2.Token]

// requestToken returns a new access token.
func (o *oauth2Client) requestToken(ctx context.Context, secret string) (tokenLease, error) {
	config := clientcredentials.Config{
		ClientID:       o.ClientID,
		ClientSecret:   secret,
		TokenURL:       o.TokenURL,
		Scopes:         o.Scopes,
		EndpointParams: url.Values{},
	}
	for name, value := range o.EndpointParams {
		config.EndpointParams.Set(name, value)
	}
	token, err := config.Token(context.WithValue(ctx, oauth2.HTTPClient, o.client))
	if rejected, ok := errors.AsType[*oauth2.RetrieveError](err); ok { // its message quotes the response, which may hold tokens
		return tokenLease{}, fmt.Errorf("oauth2: the token endpoint returned %s; check token_url, client_id and the secret",
			strings.TrimSpace(rejected.Response.Status+" "+rejected.ErrorCode))
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		err = hideAddress(request.Err, o.host)
	}
	if err != nil {
		return tokenLease{}, fmt.Errorf("oauth2: token endpoint: %w", err)
	}
	age := maxTokenAge
	if !token.Expiry.IsZero() {
		age = time.Until(token.Expiry) * 9 / 10
	}
	return tokenLease{Value: token, Refresh: time.Now().Add(age), Expires: token.Expiry}, nil
}
