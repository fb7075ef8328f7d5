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

// Validity periods of generated certificates. Some systems reject server certificates that are valid for more than 825 days.
const (
	caLifetime          = 10 * 365 * 24 * time.Hour
	certificateLifetime = 825 * 24 * time.Hour
)

// File names of the CA.
const (
	CACertFile = "ca.pem"
	CAKeyFile  = "ca.key"
)

// Subject is the subject of a generated certificate.
type Subject struct {
	Names  []string // host names and IP addresses; the first determines the file names
	Client bool     // issue a client certificate, which has only one name

	HasFolder bool // write the files, and a copy of the CA's certificate, into a subfolder with the same name
}

// file returns the base name of the holder's files. It replaces * and :, which some file systems do not allow.
func (s Subject) file() string { return strings.NewReplacer("*", "_", ":", "_").Replace(s.Names[0]) }

// Make writes a certificate and key for each holder into dir. They are signed by the CA in dir, which is created if it is missing. Make
// never overwrites: if any of the files exists, it writes none.
func Make(dir string, holders ...Subject) ([]Files, error) {
	files := make([]Files, len(holders))
	taken := map[string]bool{CACertFile: true, CAKeyFile: true}
	for i, h := range holders {
		if len(h.Names) == 0 || h.Names[0] == "" || h.file() != filepath.Base(h.file()) || strings.HasPrefix(h.file(), ".") {
			return nil, fmt.Errorf("invalid certificate name %q: expected a host name, IP address or client name",
				strings.Join(h.Names, ","))
		}
		base := filepath.Join(dir, h.file())
		if h.HasFolder {
			base = filepath.Join(base, h.file())
		}
		files[i] = Files{Cert: base + ".pem", Key: base + ".key"}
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
	ca, err := openCA(filepath.Join(dir, CACertFile), filepath.Join(dir, CAKeyFile))
	if err != nil {
		return nil, err
	}
	for i, h := range holders {
		if h.HasFolder {
			if err := makeFolder(filepath.Dir(files[i].Cert), filepath.Join(dir, CACertFile)); err != nil {
				return nil, err
			}
		}
		if err := write(files[i], h.template(), ca); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// makeFolder creates the folder of one holder, with a copy of the CA's certificate.
func makeFolder(folder, caFile string) error {
	ca, err := os.ReadFile(caFile)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(folder, CACertFile), ca, 0o644) //nolint:gosec // a certificate is public
}

// openCA loads the CA, creating it if neither of its files exists.
func openCA(cert, key string) (*tls.Certificate, error) {
	_, noCert := os.Lstat(cert)
	_, noKey := os.Lstat(key)
	if errors.Is(noCert, fs.ErrNotExist) && errors.Is(noKey, fs.ErrNotExist) {
		err := write(Files{Cert: cert, Key: key}, &x509.Certificate{
			Subject: pkix.Name{CommonName: "hoist authority"}, NotAfter: time.Now().Add(caLifetime), IsCA: true, MaxPathLenZero: true,
			BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		}, nil)
		if err != nil {
			return nil, err
		}
	}
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("cannot load the CA: %w", err)
	}
	if !pair.Leaf.IsCA {
		return nil, fmt.Errorf("%s is not a CA certificate", cert)
	}
	return &pair, nil
}

// template returns the certificate template. Extended key usages prevent a client certificate from being used as a server certificate.
func (s Subject) template() *x509.Certificate {
	t := &x509.Certificate{
		Subject:  pkix.Name{CommonName: s.Names[0]},
		NotAfter: time.Now().Add(certificateLifetime),
		KeyUsage: x509.KeyUsageDigitalSignature,
	}
	if s.Client {
		t.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
		return t
	}
	t.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	for _, name := range append([]string{"localhost", "127.0.0.1", "::1"}, s.Names...) { // so that local CLI commands can connect
		if ip := net.ParseIP(name); ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
		} else {
			t.DNSNames = append(t.DNSNames, name)
		}
	}
	return t
}

// write generates a key and a certificate signed by authority, or self-signed if authority is nil.
func write(files Files, t *x509.Certificate, ca *tls.Certificate) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	t.NotBefore = time.Now().Add(-time.Hour) // allow for clock skew
	parent, signer := t, any(key)
	if ca != nil {
		parent, signer = ca.Leaf, ca.PrivateKey
		// A certificate that outlives its CA would fail before its stated expiry.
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

// writeNew creates a PEM file, and fails if it already exists.
func writeNew(path string, mode fs.FileMode, block *pem.Block) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	return errors.Join(pem.Encode(f, block), f.Sync(), f.Close())
}
