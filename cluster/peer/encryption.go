package peer

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"net"
	"sync/atomic"
	"time"
)

// Keys holds the TLS identities derived from the shared gossip keys. During a key rotation there are several: the server presents the first
// and accepts all of them. Without a key, connections are not encrypted. It is safe for concurrent use.
type Keys struct {
	identities atomic.Pointer[[]tls.Certificate] // replaced as a whole; never becomes empty again
}

// NewKeys derives an identity from each key.
func NewKeys(keys [][]byte) (*Keys, error) {
	k := &Keys{}
	return k, k.Set(keys)
}

// Set replaces the keys. Existing connections are not affected.
func (k *Keys) Set(keys [][]byte) error {
	var identities []tls.Certificate
	for _, key := range keys {
		identity, err := deriveIdentity(key)
		if err != nil {
			return err
		}
		identities = append(identities, identity)
	}
	k.identities.Store(&identities)
	return nil
}

// IsEmpty reports whether there is no key. k may be nil.
func (k *Keys) IsEmpty() bool { return k == nil || len(*k.identities.Load()) == 0 }

// AreHeldAt reports whether the server at an address encrypts with one of the keys.
func (k *Keys) AreHeldAt(address string, timeout time.Duration) bool {
	conn, err := dialTLS(address, timeout, k.config())
	if err == nil {
		_ = conn.Close() // the handshake was the only purpose
	}
	return err == nil
}

// keyedListener requires TLS of the connections that it accepts while there is a key.
type keyedListener struct {
	net.Listener
	keys *Keys
}

func (l keyedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil || l.keys.IsEmpty() {
		return conn, err
	}
	return tls.Server(conn, l.keys.config()), nil
}

// deriveIdentity derives the Ed25519 identity that all servers with the key share. This needs no CA, and the certificate never expires.
func deriveIdentity(key []byte) (tls.Certificate, error) {
	seed, err := hkdf.Key(sha256.New, key, nil, "hoist peer identity 1", ed25519.SeedSize)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("derive the identity of the servers: %w", err)
	}
	identity := ed25519.NewKeyFromSeed(seed)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)} // only its public key is checked
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, identity.Public(), identity)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("make the certificate of the servers: %w", err)
	}
	return tls.Certificate{Certificate: [][]byte{certificate}, PrivateKey: identity}, nil
}

// primary returns the identity that this server presents.
func (k *Keys) primary() *tls.Certificate { return &(*k.identities.Load())[0] }

// config returns a mutual TLS 1.3 configuration in which each side proves that it holds a shared key, or nil if there is no key.
func (k *Keys) config() *tls.Config {
	if k.IsEmpty() {
		return nil
	}
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return k.primary(), nil },
		GetClientCertificate:   func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return k.primary(), nil },
		ClientAuth:             tls.RequireAnyClientCert,
		InsecureSkipVerify:     true, // VerifyConnection checks the key instead
		SessionTicketsDisabled: true,
		VerifyConnection: func(c tls.ConnectionState) error {
			if len(c.PeerCertificates) != 1 {
				return errKeyMismatch
			}
			for _, known := range *k.identities.Load() {
				if own, ok := known.PrivateKey.(ed25519.PrivateKey); ok &&
					own.Public().(ed25519.PublicKey).Equal(c.PeerCertificates[0].PublicKey) {
					return nil
				}
			}
			return errKeyMismatch
		},
	}
}

var errKeyMismatch = errors.New("the other server has another gossip key")

// dialTLS connects and completes the TLS handshake, so that a key mismatch is not mistaken for a server that is down. With a nil config it
// returns the plain connection.
func dialTLS(address string, timeout time.Duration, config *tls.Config) (net.Conn, error) {
	began := time.Now()
	conn, err := net.DialTimeout("tcp", address, timeout)
	if err != nil || config == nil {
		return conn, err
	}
	secure := tls.Client(conn, config)
	err = conn.SetDeadline(began.Add(min(timeout, handshakeTimeout)))
	if err == nil {
		err = secure.Handshake()
	}
	if err != nil {
		_ = conn.Close() // the handshake error is the one to report
		return nil, fmt.Errorf("TLS handshake with %s failed; set the same gossip key on all servers: %w", address, err)
	}
	return secure, conn.SetDeadline(time.Time{})
}
