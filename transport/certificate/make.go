package certificate

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// How long what is made counts. Some systems refuse certificates of servers that count longer than 825 days.
const (
	authorityLife = 10 * 365 * 24 * time.Hour
	pairLife      = 825 * 24 * time.Hour
)

// The files of an authority.
const (
	AuthorityCert = "ca.pem"
	AuthorityKey  = "ca.key"
)

// Holder is who a certificate is made for.
type Holder struct {
	Names  []string // host names and IP addresses; the first names the files
	Client bool     // somebody who calls servers, instead of a server; only one name
}

// file is the name of the files without their ends. A * or : is no part of a file's name everywhere.
func (h Holder) file() string { return strings.NewReplacer("*", "_", ":", "_").Replace(h.Names[0]) }

// Make writes a certificate and a key for each holder into dir, signed by the authority there, which is made when there is none. It
// writes over nothing: when one of the files is there, none is made.
func Make(dir string, holders ...Holder) ([]Files, error) {
	files := make([]Files, len(holders))
	taken := map[string]bool{AuthorityCert: true, AuthorityKey: true}
	for i, h := range holders {
		if len(h.Names) == 0 || h.Names[0] == "" || h.file() != filepath.Base(h.file()) || strings.HasPrefix(h.file(), ".") {
			return nil, fmt.Errorf("%q is no name for a certificate", strings.Join(h.Names, ","))
		}
		files[i] = Files{Cert: filepath.Join(dir, h.file()+".pem"), Key: filepath.Join(dir, h.file()+".key")}
		for _, path := range []string{files[i].Cert, files[i].Key} {
			if taken[filepath.Base(path)] {
				return nil, fmt.Errorf("%s would be written twice", path)
			}
			taken[filepath.Base(path)] = true
			if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
				return nil, fmt.Errorf("%s: %w", path, fs.ErrExist)
			}
		}
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	authority, err := openAuthority(filepath.Join(dir, AuthorityCert), filepath.Join(dir, AuthorityKey))
	if err != nil {
		return nil, err
	}
	for i, h := range holders {
		if err := write(files[i], h.template(), authority); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// openAuthority reads the authority, or makes it where neither of its files is there.
func openAuthority(cert, key string) (*tls.Certificate, error) {
	_, noCert := os.Lstat(cert)
	_, noKey := os.Lstat(key)
	if errors.Is(noCert, fs.ErrNotExist) && errors.Is(noKey, fs.ErrNotExist) {
		err := write(Files{Cert: cert, Key: key}, &x509.Certificate{
			Subject: pkix.Name{CommonName: "hoist authority"}, NotAfter: time.Now().Add(authorityLife), IsCA: true, MaxPathLenZero: true,
			BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		}, nil)
		if err != nil {
			return nil, err
		}
	}
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("the authority cannot be used: %w", err)
	}
	if !pair.Leaf.IsCA {
		return nil, fmt.Errorf("%s is not a CA certificate", cert)
	}
	return &pair, nil
}

// template is what the certificate says. Extended key usages keep the two kinds apart: a client's certificate cannot pose as a
// server.
func (h Holder) template() *x509.Certificate {
	t := &x509.Certificate{Subject: pkix.Name{CommonName: h.Names[0]}, NotAfter: time.Now().Add(pairLife), KeyUsage: x509.KeyUsageDigitalSignature}
	if h.Client {
		t.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
		return t
	}
	t.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	for _, name := range append([]string{"localhost", "127.0.0.1", "::1"}, h.Names...) { // commands on the machine itself too
		if ip := net.ParseIP(name); ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
		} else {
			t.DNSNames = append(t.DNSNames, name)
		}
	}
	return t
}

// write makes a key and its certificate, signed by the authority; by the key itself without one.
func write(files Files, t *x509.Certificate, authority *tls.Certificate) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	t.NotBefore = time.Now().Add(-time.Hour) // clocks differ
	parent, signer := t, any(key)
	if authority != nil {
		parent, signer = authority.Leaf, authority.PrivateKey
		// A certificate that outlives its authority would fail earlier than it says.
		if t.NotAfter.After(parent.NotAfter) {
			t.NotAfter = parent.NotAfter
		}
	}
	cert, err := x509.CreateCertificate(rand.Reader, t, parent, key.Public(), signer)
	if err != nil {
		return err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	if err := writeNew(files.Key, 0o600, &pem.Block{Type: "PRIVATE KEY", Bytes: secret}); err != nil {
		return err
	}
	return writeNew(files.Cert, 0o644, &pem.Block{Type: "CERTIFICATE", Bytes: cert})
}

// writeNew writes a file that is not there yet.
func writeNew(path string, mode fs.FileMode, block *pem.Block) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	return errors.Join(pem.Encode(f, block), f.Sync(), f.Close())
}
