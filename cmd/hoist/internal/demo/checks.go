package demo

import (
	"context"
	"fmt"
	"io/fs"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/examples"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// checksTenant holds everything that the demo verifies. The web UI shows one tenant, so a visitor neither sees nor changes it.
const checksTenant = "demo-checks"

// Limits that bound the memory and disk space of an endless run.
const (
	archiveRetention = "12h"
	maxSamples       = 100_000 // of each latency
)

// prepareChecks creates checksTenant with the flags of examples/shop, and points each server's client and evaluation token to it.
func prepareChecks(ctx context.Context, children []*processes.Server) error {
	app, w := newQuietApp(), &command.Writing{}
	_, err := command.Send(ctx, app, w, func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.CreateTenantResponse, error) {
		return children[0].Node.Tenants.Create(ctx, &hoistv1.CreateTenantRequest{Key: checksTenant, Name: "Checks of the demo", Write: o})
	})
	if err != nil {
		return err
	}
	target := children[0].Node.Target
	target.Tenant = checksTenant
	n, err := remote.Dial(target)
	if err != nil {
		return err
	}
	// The demo needs its own token, because the visitor can revoke the first one.
	own := &hoistv1.CreateTokenRequest{Kind: "adm", Role: "admin", Owner: "demo", Everywhere: true}
	target.Token, err = createToken(ctx, n, own)
	if err != nil {
		return err
	}
	for _, c := range children {
		target.Addr = c.HTTP
		c.Node, err = remote.Dial(target)
		if err != nil {
			return err
		}
	}
	first := children[0].Node
	token, err := createToken(ctx, first, &hoistv1.CreateTokenRequest{Kind: "srv", Environments: []string{remote.DefaultEnvironment}})
	if err != nil {
		return err
	}
	_, err = command.Send(ctx, app, w, func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.CreateEnvironmentResponse, error) {
		return first.Envs.Create(ctx, &hoistv1.CreateEnvironmentRequest{Key: writesEnvironment, Write: o})
	})
	if err != nil {
		return err
	}
	manifest, err := exampleManifest()
	if err != nil {
		return err
	}
	done, err := command.Send(ctx, app, w, func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.ApplyResponse, error) {
		return first.Manifest.Apply(ctx, &hoistv1.ApplyRequest{Environment: remote.DefaultEnvironment, Manifest: manifest, Write: o})
	})
	if err != nil {
		return err
	}
	// Wait for replication, so that no server is queried for flags that it does not have yet.
	for _, c := range children {
		c.EvaluationToken = token
		if err := command.AwaitRevision(ctx, c.Node.Target, c.HTTP, done.GetReceipt()); err != nil {
			return err
		}
	}
	return nil
}

func exampleManifest() (*hoistv1.Manifest, error) {
	tree, err := fs.Sub(examples.Files(), "shop")
	if err != nil {
		return nil, fmt.Errorf("opening the sample flags: %w", err)
	}
	shop, err := flagfiles.ParseNative(tree, ".", "examples/shop")
	if err != nil {
		return nil, err
	}
	return flagfiles.Manifest(shop.Content), nil
}

// appendSample appends a latency, and drops the oldest beyond maxSamples.
func appendSample(samples []time.Duration, sample time.Duration) []time.Duration {
	return append(samples[max(0, len(samples)+1-maxSamples):], sample)
}
