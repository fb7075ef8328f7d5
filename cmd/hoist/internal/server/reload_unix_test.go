//go:build unix

package server

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// systemctl reload, logrotate and a closed terminal send SIGHUP.
func TestServer_ReloadsOnSIGHUP(t *testing.T) {
	isolateConfig(t)
	t.Setenv("CHAT_SECRET", strings.Repeat("s", 32))
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	write := func(name, text string) { require.NoError(t, writeFileInDir(dir, name, text)) }
	certificates := createCertificates(t, "node-1")
	config := "tls_cert_file: " + certificates("node-1.pem") + "\ntls_key_file: " + certificates("node-1.key") +
		"\nhttp: 127.0.0.1:0\npeer: 127.0.0.1:0\ngossip: 127.0.0.1:0\nbootstrap_expect: 1\ndisk_ballast: 0\ndata_dir: " +
		in("data") + "\nwebhooks_file: " + in("webhooks.yaml") + "\n"
	write("hoist.yaml", config)
	write("webhooks.yaml", "")
	ctx, stop := context.WithCancel(t.Context())
	var log syncBuffer
	done := make(chan int)
	go func() { done <- runProgram(ctx, t, []string{"server", "--config", in("hoist.yaml")}, io.Discard, &log) }()
	hangUp := func(words string) {
		t.Helper()
		message := len(log.String())
		require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGHUP))
		waitFor(t, words, func() bool { return strings.Contains(log.String()[message:], words) })
	}
	waitFor(t, "it serves", func() bool { return strings.Contains(log.String(), `"serving"`) })
	hangUp("nothing changed")
	require.NotContains(t, log.String(), "need a restart")

	write("hoist.yaml", strings.Replace(config, "disk_ballast: 0", "disk_ballast: 1MiB\nlog_level: debug", 1))
	hangUp(`"settings":["disk_ballast"]`)
	require.Contains(t, log.String(), `"log_level":"debug"`)

	// A new certificate takes effect only if the rest of the reload succeeds.
	fresh := createCertificates(t, "node-2")
	config = strings.NewReplacer(certificates("node-1"), fresh("node-2"), "disk_ballast: 0", "disk_ballast: 0\nlog_level: warn").
		Replace(config)
	write("hoist.yaml", config)
	write("webhooks.yaml", "chat: 5")
	hangUp("keeps its current configuration")
	require.NotContains(t, log.String(), "tls_cert_file")
	write("webhooks.yaml", "chat: {url: 'http://127.0.0.1:1/', secret_env: CHAT_SECRET}")
	hangUp(`"changed":["tls_cert_file","webhooks_file","log_level"]`)
	stop()
	require.Zero(t, <-done, &log)
}
