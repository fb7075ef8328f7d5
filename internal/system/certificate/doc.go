// Package certificate serves TLS with a certificate that is reloaded when its files change, and generates a CA and certificates.
//
//	files, err := certificate.Open(certificate.Files{Cert: "server.pem", Key: "server.key"}, logger)
//	server.Serve(files.Listen(inner))
//
// The listener's connections yield decrypted HTTP/1.1 or HTTP/2, as negotiated by ALPN, so any plaintext server can serve them.
package certificate
