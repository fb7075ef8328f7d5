// Package serveraddr holds the rule for the address of a server that is written without a scheme.
package serveraddr

import (
	"fmt"
	"net/netip"
	"net/url"
	"strings"
)

// CheckScheme rejects an address without a scheme, unless its host is loopback, where it means http. Assuming http elsewhere would send the
// token unencrypted, and assuming https would let a client behind a service mesh start from its cache and miss every kill. It leaves a
// malformed address to the caller's parser.
func CheckScheme(address string) error {
	if strings.Contains(address, "://") {
		return nil
	}
	u, err := url.Parse("http://" + address)
	if err != nil || u.Hostname() == "" || isLoopback(u.Hostname()) {
		return nil //nolint:nilerr // see above
	}
	return fmt.Errorf("address %q has no scheme: write https://%[1]s, or http://%[1]s to send the token unencrypted", u.Host+u.Path)
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && ip.IsLoopback()
}
