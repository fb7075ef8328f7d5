package outbound

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// Allowlist names the non-public destinations that an operator permits for URLs that tenants supply. The zero value permits only public
// addresses.
type Allowlist struct {
	networks []netip.Prefix
	hosts    []string // lower case; an entry with a leading dot matches all subdomains
}

// hostName matches DNS names. The last label starts with a letter, which excludes the numeric spellings of IPv4 addresses.
var hostName = regexp.MustCompile(`^([a-z0-9_][a-z0-9_-]*\.)*[a-z][a-z0-9_-]*$`)

// ParseAllowlist parses IP addresses, CIDR ranges, host names, and patterns such as *.example.com.
func ParseAllowlist(entries []string) (Allowlist, error) {
	var a Allowlist
	for _, entry := range entries {
		network, err := netip.ParsePrefix(entry)
		if address, notAddress := netip.ParseAddr(entry); notAddress == nil {
			network, err = address.Prefix(address.BitLen())
		}
		host := normalizeHost(entry)
		switch {
		case err == nil && !network.Addr().Is4In6():
			a.networks = append(a.networks, network.Masked())
		case hostName.MatchString(strings.TrimPrefix(host, "*.")):
			a.hosts = append(a.hosts, strings.TrimPrefix(host, "*"))
		default:
			return Allowlist{}, fmt.Errorf(
				"invalid entry %q: expected an IP address, a CIDR range, a host name or *.DOMAIN, without a port", entry)
		}
	}
	return a, nil
}

func normalizeHost(host string) string { return strings.ToLower(strings.TrimSuffix(host, ".")) }

// BlockedError reports a destination that needs an allowlist entry. It does not name the destination, because that may be secret.
type BlockedError struct {
	Reason string // such as "a loopback address"
}

// Error implements error.
func (e *BlockedError) Error() string { return "the destination is " + e.Reason }

// Check returns a *BlockedError unless the address, to which host has resolved, is public or allowed. Link-local and metadata addresses
// hand out the machine's credentials, so only an entry for exactly that address allows them.
func (a Allowlist) Check(host string, address netip.Addr) error {
	address = embeddedIPv4(address.WithZone(""))
	class := classify(address)
	exactOnly := class == classLinkLocal || class == classMetadata
	if class == "" || !exactOnly && a.namesHost(host) ||
		slices.ContainsFunc(a.networks, func(n netip.Prefix) bool { return n.Contains(address) && (n.IsSingleIP() || !exactOnly) }) {
		return nil
	}
	return &BlockedError{Reason: class}
}

// CheckHost checks a host without resolving it, so it rejects only literal addresses and localhost.
func (a Allowlist) CheckHost(host string) error {
	if address, err := netip.ParseAddr(host); err == nil {
		return a.Check(host, address)
	}
	if normalizeHost(host) == "localhost" && a.Check(host, netip.IPv6Loopback()) != nil {
		return a.Check(host, netip.AddrFrom4([4]byte{127, 0, 0, 1}))
	}
	return nil
}

func (a Allowlist) namesHost(host string) bool {
	host = normalizeHost(host)
	return slices.ContainsFunc(a.hosts, func(entry string) bool {
		return host == entry || entry[0] == '.' && strings.HasSuffix(host, entry)
	})
}

// The classes of non-public addresses, worded for BlockedError.
const (
	classLoopback  = "a loopback address"
	classPrivate   = "a private address"
	classLinkLocal = "a link-local address"
	classMetadata  = "a cloud metadata address"
	classReserved  = "a reserved address"
)

var (
	// metadataNetworks are the cloud metadata endpoints that are not link-local: AWS and Google over IPv6, Alibaba, Azure and Oracle.
	metadataNetworks = parseNetworks("fd00:ec2::/32", "fd20:ce::254/128", "100.100.100.200/32", "168.63.129.16/32", "192.0.0.192/32")
	// reservedNetworks are special-purpose ranges for which netip has no predicate. IPv6 outside globalIPv6 is reserved too.
	reservedNetworks = parseNetworks("0.0.0.0/8", "192.0.0.0/24", "192.0.2.0/24", "192.88.99.0/24", "198.18.0.0/15", "198.51.100.0/24",
		"203.0.113.0/24", "224.0.0.0/3", "2001::/23", "2001:db8::/32", "2002::/16", "3fff::/20")

	sharedIPv4 = netip.MustParsePrefix("100.64.0.0/10") // carrier-grade NAT, and many overlay networks
	globalIPv6 = netip.MustParsePrefix("2000::/3")
	nat64      = netip.MustParsePrefix("64:ff9b::/96")
)

func parseNetworks(list ...string) (networks []netip.Prefix) {
	for _, text := range list {
		networks = append(networks, netip.MustParsePrefix(text))
	}
	return networks
}

// embeddedIPv4 returns the IPv4 address that an IPv4-mapped or NAT64 address stands for, and any other address unchanged.
func embeddedIPv4(address netip.Addr) netip.Addr {
	if nat64.Contains(address) {
		return netip.AddrFrom4([4]byte(address.AsSlice()[12:]))
	}
	return address.Unmap()
}

// MayServeMetadata reports whether an address is link-local, or is another cloud metadata endpoint.
func MayServeMetadata(address netip.Addr) bool {
	class := classify(embeddedIPv4(address.WithZone("")))
	return class == classMetadata || class == classLinkLocal
}

// classify returns the class of an address, or "" if it is public.
func classify(address netip.Addr) string {
	contains := func(n netip.Prefix) bool { return n.Contains(address) }
	switch {
	case slices.ContainsFunc(metadataNetworks, contains):
		return classMetadata
	case address.IsLoopback():
		return classLoopback
	case address.IsLinkLocalUnicast():
		return classLinkLocal
	case address.IsPrivate() || contains(sharedIPv4):
		return classPrivate
	case slices.ContainsFunc(reservedNetworks, contains) || !address.Is4() && !contains(globalIPv6):
		return classReserved
	}
	return ""
}
