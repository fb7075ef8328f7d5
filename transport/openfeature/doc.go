// Package openfeature is the hoist provider for the OpenFeature Go SDK. It subscribes to one environment and evaluates flags in process,
// with the same evaluator as servers and edges.
//
// An evaluation never waits for the network. Values, variants, reasons, error codes and flag metadata match the OFREP response of a server
// at the same revision, except that OFREP reports PREREQUISITE_FAILED as DEFAULT.
//
//	provider := hoistprovider.NewProvider(client.Config{Addr: "http://127.0.0.1:7700", CacheFile: "/var/lib/shop/flags"})
//	if err := openfeature.SetProviderWithContextAndWait(ctx, provider); err != nil {
//		return err
//	}
//	flags := openfeature.NewDefaultClient()
//	on, err := flags.BooleanValue(ctx, "new-checkout", false, openfeature.NewEvaluationContext("user-1", nil))
package openfeature
