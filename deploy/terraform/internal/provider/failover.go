package provider

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/knownfields"
	"github.com/hoistflags/hoist/internal/format/serveraddr"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/workload"
)

// placeholderURL is the base URL of the API clients. failover.Do replaces it with the server of the attempt.
const placeholderURL = "http://hoist.invalid"

// retryPause is the pause after every server has failed once. It doubles up to maxRetryPause.
const (
	retryPause    = 100 * time.Millisecond
	maxRetryPause = 2 * time.Second
)

// failover sends each call to the server that responded last, and retries it on the others.
type failover struct {
	servers  []*url.URL
	http     *http.Client
	token    string
	workload *workload.Session // replaces token; may be nil
	tenant   string            // in which the workload signs in; empty: that of its binding
	timeout  time.Duration

	current atomic.Int64 // index into servers
	reached atomic.Bool  // a server has responded, so the addresses are not simply wrong
}

type serverKey struct{}

// parseAddresses parses a list of URLs or loopback addresses that are separated by commas.
func parseAddresses(list string) (servers []*url.URL, err error) {
	if list == "" {
		return nil, errors.New("no server is configured: set address or HOIST_ADDR, such as https://hoist.example.com")
	}
	for address := range strings.SplitSeq(list, ",") {
		text := strings.TrimSpace(address)
		if err := serveraddr.CheckScheme(text); err != nil {
			return nil, err
		}
		if !strings.Contains(text, "://") {
			text = "http://" + text
		}
		u, err := url.Parse(text)
		if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return nil, fmt.Errorf("invalid address %q: expected a URL such as https://hoist.example.com", address)
		}
		servers = append(servers, u)
	}
	return servers, nil
}

// Do implements connect.HTTPClient.
func (f *failover) Do(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	target := *r.Context().Value(serverKey{}).(*url.URL)
	base := strings.TrimRight(target.String(), "/")
	target.Path = strings.TrimRight(target.Path, "/") + r.URL.Path
	r.URL, r.Host = &target, target.Host
	r.Header.Set(knownfields.Header, knownfields.All)
	if f.token != "" {
		r.Header.Set("Authorization", "Bearer "+f.token)
	}
	if tenant, _ := r.Context().Value(tenantKey{}).(string); tenant != "" {
		r.Header.Set("X-Tenant-ID", tenant)
	}
	if f.workload != nil {
		return f.workload.Send(r, base, f.tenant, f.http.Do)
	}
	return f.http.Do(r)
}

// intercept retries a call until the timeout. All attempts of a write carry the same request ID, so it is applied at most once.
func (f *failover) intercept(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, req connect.AnyRequest) (connect.AnyResponse, error) {
		write, isWrite := req.Any().(interface{ GetWrite() *hoistv1.WriteOptions })
		if isWrite {
			write.GetWrite().RequestId = "terraform-" + rand.Text()
		}
		ctx, cancel := context.WithTimeout(ctx, f.timeout)
		defer cancel()
		failures := make([]error, len(f.servers))
		for pause := retryPause; ctx.Err() == nil; pause = min(2*pause, maxRetryPause) {
			first := int(f.current.Load())
			for i := 0; i < len(f.servers) && ctx.Err() == nil; i++ {
				index := (first + i) % len(f.servers)
				response, err := f.attempt(ctx, index, next, req)
				if err == nil || errorKind(err) != "" {
					f.reached.Store(true)
				}
				if err == nil || !isTemporary(err) {
					f.current.Store(int64(index))
					return response, err
				}
				// An attempt that the timeout cuts short says less than the server's previous failure, such as NO_QUORUM.
				if deadline, _ := ctx.Deadline(); failures[index] == nil || time.Now().Before(deadline) {
					failures[index] = fmt.Errorf("%s: %s", f.servers[index].Redacted(), errorText(err))
				}
			}
			if !f.reached.Load() {
				break
			}
			select {
			case <-time.After(pause):
			case <-ctx.Done():
			}
		}
		if isWrite && !write.GetWrite().GetDryRun() {
			failures = append(failures, errors.New("the write may have been applied; `hoist audit list` shows whether it was"))
		}
		return nil, errors.Join(append([]error{errors.New("no server completed the request")}, failures...)...)
	}
}

// attempt calls one server with a part of the timeout, so that a server that hangs leaves time for the others.
func (f *failover) attempt(ctx context.Context, index int, next connect.UnaryFunc, req connect.AnyRequest) (connect.AnyResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, f.timeout/time.Duration(len(f.servers)+1))
	defer cancel()
	return next(context.WithValue(ctx, serverKey{}, f.servers[index]), req)
}

// isTemporary reports whether a call may succeed on another server or later. That includes every failure that hoist did not report
// itself, such as a broken connection or a proxy's 502, except for a rejection.
func isTemporary(err error) bool {
	code := connect.CodeOf(err)
	switch errorKind(err) {
	case "":
		return code != connect.CodeUnauthenticated && code != connect.CodePermissionDenied && code != connect.CodeUnimplemented &&
			(!connect.IsWireError(err) || code == connect.CodeUnavailable || code == connect.CodeDeadlineExceeded)
	case model.KindOverloaded, model.KindBehind:
		return true
	}
	return code == connect.CodeUnavailable || code == connect.CodeDeadlineExceeded
}
