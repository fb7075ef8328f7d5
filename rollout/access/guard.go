package access

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
)

// clouds are the addresses of secrets that are not link-local: AWS and Google over IPv6, and Alibaba.
var clouds = []netip.Addr{netip.MustParseAddr("fd00:ec2::254"), netip.MustParseAddr("fd20:ce::254"), netip.MustParseAddr("100.100.100.200")}

// judge refuses the addresses under which clouds give a machine its credentials.
func judge(to netip.Addr) error {
	if to = to.Unmap().WithZone(""); to.IsLinkLocalUnicast() || slices.Contains(clouds, to) {
		return fmt.Errorf("%s is a cloud metadata address; a metrics_file can allow it", to)
	}
	return nil
}

// refuseSecrets sees the address that a name stands for, when it is dialled.
func refuseSecrets(_, address string, _ syscall.RawConn) error {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	return judge(at.Addr())
}

// choice gives the proxy for a request, nil for none.
type choice = func(*http.Request) (*url.URL, error)

// guarded judges what a proxy is asked for: it dials for us. A name that only the proxy knows passes.
func guarded(proxy choice, lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)) choice {
	return func(r *http.Request) (*url.URL, error) {
		through, err := proxy(r)
		if err != nil || through == nil {
			return nil, err
		}
		host := strings.ToLower(strings.TrimSuffix(r.URL.Hostname(), "."))
		if at, err := netip.ParseAddr(host); err == nil {
			return through, judge(at)
		}
		if last := host[strings.LastIndex(host, ".")+1:]; host == "metadata.google.internal" || last != "" && last[0] >= '0' && last[0] <= '9' {
			return nil, fmt.Errorf("%s may stand for a cloud metadata address; a metrics_file can allow it", host)
		}
		addresses, err := lookup(r.Context(), "ip", host)
		if err != nil {
			return through, nil //nolint:nilerr // as above
		}
		for _, at := range addresses {
			if err := judge(at); err != nil {
				return nil, err
			}
		}
		return through, nil
	}
}
