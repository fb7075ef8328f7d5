package remote

import (
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/internal/format/serveraddr"
)

// Addresses splits the value of --addr at its commas and trims each address.
func Addresses(list string) []string {
	addrs := strings.Split(list, ",")
	for i := range addrs {
		addrs[i] = input.Trim(addrs[i])
	}
	return addrs
}

// CheckSchemes applies [serveraddr.CheckScheme] to a list of addresses that a user has given.
func CheckSchemes(list string) error {
	for _, addr := range Addresses(list) {
		if err := serveraddr.CheckScheme(addr); err != nil {
			return failure.New("correct it in --addr, HOIST_ADDR or the context", "%v", err)
		}
	}
	return nil
}

// BaseURL converts one address to a URL without a trailing slash. The default scheme is http, as in the address that a server without TLS
// advertises.
func BaseURL(addr string) (string, error) {
	if !strings.Contains(addr, "://") {
		addr = "http://" + addr
	}
	u, err := url.Parse(addr)
	if err != nil || u.Host == "" {
		return "", failure.New("--addr 127.0.0.1:7700", "invalid address %q: expected host:port or a URL", addr)
	}
	return strings.TrimRight(addr, "/"), nil
}

// server is one entry of an address list.
type server struct {
	addr string // as given, for messages
	base string // see BaseURL
}

// parseServers validates an address list and drops duplicates.
func parseServers(list string) ([]server, error) {
	var servers []server
	for _, addr := range Addresses(list) {
		if addr == "" && strings.Contains(list, ",") {
			return nil, failure.New("--addr https://10.0.0.1:7700,https://10.0.0.2:7700",
				"invalid address list %q: an entry is empty", list)
		}
		base, err := BaseURL(addr)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(servers, func(s server) bool { return s.base == base }) {
			servers = append(servers, server{addr, base})
		}
	}
	return servers, nil
}

// Loopback reports whether a host:port or URL is reachable only from this machine. It returns false for an invalid address.
func Loopback(address string) bool {
	if _, behind, isURL := strings.Cut(address, "://"); isURL {
		address = behind
	}
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
