// Package proxy brings routes to proxies: which people go to which version of a service. It runs beside them, in an edge.
//
// A proxy decides by itself, so it goes on while hoist is away. Where it can run a small script, it computes hoist's own buckets, and a
// person is on the same side as in every SDK. Invariant: a split that is in effect is only replaced by a newer one.
//
//	proxies, err := proxy.Parse(document, proxy.Builtin()) // web-1: {kind: nginx, folder: /etc/nginx/hoist}
//	err = proxies.Open()
//	defer proxies.Close()
//	keeper := &proxy.Keeper{Proxies: proxies.Of("production", true), Live: live, …}
//	keeper.Run(ctx)
package proxy
