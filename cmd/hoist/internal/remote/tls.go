package remote

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"

	"github.com/spf13/pflag"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/transport/client"
)

// TrustFlags adds the TLS options: trusted CAs and the client certificate.
func TrustFlags(f *pflag.FlagSet, files *client.TLSFiles) {
	f.StringVar(&files.CA, "ca-file", "", "PEM file with the CAs to trust for https:// (HOIST_CA_FILE; default: the system's CAs)")
	f.StringVar(&files.Cert, "cert-file", "", "PEM file with a client certificate, for servers that require one (HOIST_CERT_FILE)")
	f.StringVar(&files.Key, "key-file", "", "PEM file with the key of --cert-file (HOIST_KEY_FILE)")
}

// TrustOr fills the files that options did not set, from variables and then from the context. The certificate and its key always come from
// the same source, so that they match.
func TrustOr(vars input.Variables, files client.TLSFiles, saved SavedContext) (client.TLSFiles, error) {
	files.CA = cmp.Or(files.CA, vars.Get("HOIST_CA_FILE"), input.Trim(saved.CAFile))
	if files.Cert == "" && files.Key == "" {
		files.Cert, files.Key = vars.Get("HOIST_CERT_FILE"), vars.Get("HOIST_KEY_FILE")
	}
	if files.Cert == "" && files.Key == "" {
		files.Cert, files.Key = input.Trim(saved.CertFile), input.Trim(saved.KeyFile)
	}
	if (files.Cert == "") != (files.Key == "") {
		return files, failure.New("both --cert-file and --key-file", "a client certificate and its key must be specified together")
	}
	return files, nil
}

// ReadTrust loads the files up front, so that an invalid file is not reported as a connection error.
func ReadTrust(files client.TLSFiles) (*tls.Config, error) {
	config, err := files.Config()
	if err != nil {
		return nil, failure.New("--ca-file, --cert-file and --key-file with readable PEM files", "%v", err)
	}
	return config, nil
}

// explainTLS adds a cause and a remedy to a TLS handshake error. It returns other errors unchanged.
func explainTLS(addr string, err error) error {
	var invalid *tls.CertificateVerificationError
	var alert tls.AlertError
	f := &failure.Error{Code: failure.ExitFailed, Cause: err} // not ExitUnavailable: retrying does not help
	switch {
	case client.Untrusted(err):
		f.Message = addr + " presented a certificate from an untrusted CA"
		f.Try = "--ca-file or HOIST_CA_FILE with the certificate of that CA"
	case errors.As(err, &invalid):
		f.Message = addr + " presented an invalid certificate: " + invalid.Err.Error()
		f.Try = "--addr with a name that the certificate covers, or another certificate for the server"
		if cause, ok := errors.AsType[x509.CertificateInvalidError](err); ok && cause.Reason == x509.Expired {
			f.Try = "check the clock of this machine; if it is right, renew the certificate of the server"
		}
	case errors.As(err, &alert), failure.HasNetworkOp(err, "remote error"):
		f.Code = failure.ExitDenied
		f.Message = addr + " rejected the TLS connection: " + err.Error()
		f.Try = "--cert-file and --key-file with a certificate signed by a CA in the server's tls_client_ca_file"
	case errors.Is(err, http.ErrSchemeMismatch):
		f.Message = addr + " does not use TLS"
		f.Try = "the address with http:// instead of https://"
	default:
		return err
	}
	return f
}
