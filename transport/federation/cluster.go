package federation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/source"
)

// cluster evaluates against a replica of another cluster's environment. It keeps serving while that cluster is unreachable.
type cluster struct {
	*client.Replica
	http *http.Client
}

var errNeverReached = errors.New("its cluster has not been reached yet")

func openCluster(name string, c *Cluster, environment string, edge Edge) (provider, error) {
	token, err := readToken(c.BearerTokenFile)
	if err != nil {
		return nil, err
	}
	for _, address := range c.URLs {
		if err := checkURL(address, token != "" && !edge.InsecureToken); err != nil {
			return nil, fmt.Errorf("hoist.urls: %w", err)
		}
	}
	httpClient, err := newHTTPClient(c.CAFile)
	if err != nil {
		return nil, fmt.Errorf("hoist.ca_file: %w", err)
	}
	replica, err := client.OpenReplica(client.ReplicaConfig{
		Addresses: c.URLs, HTTPClient: httpClient, Token: token, Tenant: c.Tenant, Environment: cmp.Or(c.Environment, environment),
		CacheFile: filepath.Join(edge.DataDir, name+".source"), Logger: edge.Logger, ReportUse: true,
	})
	return cluster{replica, httpClient}, err
}

// Close stops the replica and closes its connections.
func (c cluster) Close() error {
	defer c.http.CloseIdleConnections()
	return c.Replica.Close()
}

// Evaluate implements source.Provider. Usage and exposures are reported to the cluster that owns the flag.
func (c cluster) Evaluate(_ context.Context, v source.View, key string, about *evaluator.Context) (source.Result, error) {
	s := c.Live().Snapshot()
	if s.Epoch() == "" {
		return source.Result{}, errNeverReached
	}
	flag, _, ok := s.Flag(key)
	if !ok || !v.Sees(flag) {
		return source.NotFound(key), nil
	}
	result := s.Outcome(flag, about)
	if !v.Trial {
		c.Use().Named(flag)
		c.Reports().Counter().Evaluated(flag, result.Variant, about)
		c.Events().Exposed(flag, result, about)
	}
	return newResult(v, flag, result), nil
}

// EvaluateAll implements source.Provider.
func (c cluster) EvaluateAll(_ context.Context, v source.View, about *evaluator.Context) ([]source.Result, error) {
	s := c.Live().Snapshot()
	if s.Epoch() == "" {
		return nil, errNeverReached
	}
	if !v.Trial {
		c.Use().Whole()
		usage.CountBulk(c.Reports().Counter(), about)
	}
	return evaluateAll(v, s, about), nil
}

// LastError implements source.Provider.
func (c cluster) LastError() string {
	switch s := c.Status(); {
	case s.Epoch == "":
		return errNeverReached.Error()
	case !s.Connected:
		return "not connected, serving data that is " + s.Age().Round(time.Second).String() + " old"
	}
	return ""
}

// newResult converts a result, filtered for v. It drops the label, because callers would report it to the upstream, which does not know the
// experiment.
func newResult(v source.View, flag *evaluator.Compiled, r *evaluator.Result) source.Result {
	a := source.Result{Key: flag.Key(), Result: v.Shown(*r), Metadata: flag.Metadata()}
	a.Label = ""
	if r.HasValue {
		a.JSON = flag.AppendValue(nil, r)
	}
	return a
}

func evaluateAll(v source.View, s *evaluator.Snapshot, about *evaluator.Context) (all []source.Result) {
	for _, flag := range s.Flags() {
		if v.Sees(flag) {
			all = append(all, newResult(v, flag, s.Outcome(flag, about)))
		}
	}
	return all
}
