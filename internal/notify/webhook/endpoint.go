package webhook

import "context"

// Endpoint sends arbitrary signed JSON to a single receiver.
type Endpoint struct {
	registry *Registry // has no receivers; only its HTTP client is used
	to       receiver
}

// NewEndpoint validates a URL and its secret, which is in a file or in an environment variable.
func NewEndpoint(url, secretFile, secretEnv string) (*Endpoint, error) {
	to := receiver{URL: url, SecretFile: secretFile, SecretEnv: secretEnv}
	if err := to.check(""); err != nil {
		return nil, err
	}
	registry, err := Parse(nil)
	return &Endpoint{registry: registry, to: to}, err
}

// Post sends a body once. Only a 2xx response is a success. The deadline of ctx is the only timeout.
func (e *Endpoint) Post(ctx context.Context, id string, body []byte) error {
	return e.registry.send(ctx, e.to, id, body)
}
