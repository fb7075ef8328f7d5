// Package proxy applies routes to proxies, which split traffic between versions of a service. It runs in an edge on the proxy's host.
//
// A proxy routes each request locally, so it keeps working while hoist is unreachable. A proxy that can run a script computes hoist's
// buckets, so a user gets the same variant as in every SDK. Invariant: an active split is only replaced by a newer one.
//
//	proxies, err := proxy.Parse(document, proxy.Builtin()) // web-1: {kind: nginx, folder: /etc/nginx/hoist}
//	err = proxies.Open()
//	defer proxies.Close()
//	keeper := &proxy.Reconciler{Proxies: proxies.Of("production", true), Live: live, …}
//	keeper.Run(ctx)
package proxy
