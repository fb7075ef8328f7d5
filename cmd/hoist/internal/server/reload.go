package server

import (
	"log/slog"
	"os"
	"os/signal"
	"reflect"
	"slices"
	"sync"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/internal/system/certificate"
)

// notifySIGHUP delivers SIGHUP signals until stop is called. Daemons treat SIGHUP as a reload request. A closed terminal also sends it,
// which would otherwise end the process immediately.
//
// One signal that arrives during a reload is queued. Further signals are dropped, because a single reload covers them all.
func notifySIGHUP() (signals <-chan os.Signal, stop func()) {
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGHUP)
	return c, sync.OnceFunc(func() {
		// Nothing is sent after Stop returns, so it is safe to close the channel, which ends the loops that read it.
		signal.Stop(c)
		close(c)
	})
}

// reloader applies changed settings and files to a running server on SIGHUP.
type reloader struct {
	app          *command.App          // holds the log level
	running      settings              // settings in effect
	hasKey       func(key []byte) bool // reports whether the cluster uses a gossip key; the key file may have changed in place
	integrations *integrations
	certReloader *certificate.Reloader // nil without TLS
	logger       *slog.Logger
}

// reload applies newly loaded settings, or logs err if loading failed. On any error, all settings and the certificate remain unchanged.
func (r *reloader) reload(s settings, err error) {
	var changed []string
	before := r.app.Level.Level()
	if err == nil {
		changed, err = r.replace(&s)
	}
	if err != nil {
		r.integrations.reloadError.Store(&err)
		r.logger.Error("SIGHUP: reload failed; the server keeps its current configuration", "error", err)
		return
	}
	r.integrations.reloadError.Store(nil)
	message := "SIGHUP: reloaded settings and files"
	if len(changed) == 0 {
		message += "; nothing changed"
	}
	// Log at the lower of the two levels, so that a level change cannot hide its own message.
	level := r.app.Level.Level()
	r.app.Level.Set(min(before, level))
	r.logger.Info(message, "changed", changed, "log_level", s.LogLevel)
	r.app.Level.Set(level)
	if pending := r.needingRestart(s); len(pending) > 0 {
		r.logger.Warn("these settings changed and need a restart", "settings", pending)
	}
}

// reloadFailureGauge returns the metric that reports a failed reload until a later one succeeds.
func reloadFailureGauge(i *integrations) prometheus.Collector {
	opts := prometheus.GaugeOpts{Name: "hoist_reload_failed", Help: "1 if the last reload of the settings has failed, otherwise 0."}
	return prometheus.NewGaugeFunc(opts, func() float64 {
		if i.reloadError.Load() != nil {
			return 1
		}
		return 0
	})
}

// replace loads everything before applying anything, so that an error changes nothing. It returns the settings whose values or files
// changed.
func (r *reloader) replace(s *settings) (changed []string, err error) {
	// use activates the new certificate and reports whether it differs. It is called only after all fallible steps.
	use := func() bool { return false }
	if r.certReloader != nil && s.TLSCertFile != "" {
		if use, err = r.certReloader.Prepare(s.certificateFiles()); err != nil {
			return nil, err
		}
	}
	fresh, err := loadIntegrations(s.WebhooksFile, s.MetricsFile)
	if err != nil {
		return nil, err
	}
	targets, err := s.targetConfig()
	if err != nil {
		return nil, err
	}
	workloads, err := s.workloads()
	if err != nil {
		return nil, err
	}
	level, err := logLevel(s.LogLevel)
	if err != nil {
		return nil, err
	}
	if use() {
		changed = append(changed, "tls_cert_file")
		r.running.TLSCertFile, r.running.TLSKeyFile, r.running.TLSClientCAFile = s.TLSCertFile, s.TLSKeyFile, s.TLSClientCAFile
		if r.running.TLSMinVersion != s.TLSMinVersion {
			changed, r.running.TLSMinVersion = append(changed, "tls_min_version"), s.TLSMinVersion
		}
	}
	before := r.integrations.current.Swap(fresh)
	if fresh.webhooksSum != before.webhooksSum {
		changed = append(changed, "webhooks_file")
	}
	if fresh.metricsSum != before.metricsSum {
		changed = append(changed, "metrics_file")
	}
	if !slices.Equal(r.integrations.targets.Swap(targets).keys.IDs(), targets.keys.IDs()) {
		changed = append(changed, "secrets_key_file")
	}
	if !slices.Equal(r.running.NotificationAllowlist, s.NotificationAllowlist) {
		changed = append(changed, "notification_allowlist")
	}
	r.running.SecretsKeyFile, r.running.NotificationAllowlist = s.SecretsKeyFile, s.NotificationAllowlist
	workloads.KeepKeys(r.integrations.workloads.Load())
	r.running.WorkloadsFile = s.WorkloadsFile
	if !workloads.Equal(r.integrations.workloads.Swap(workloads)) {
		changed = append(changed, "workloads_file")
	}
	if r.app.Level.Level() != level {
		changed = append(changed, "log_level")
	}
	r.app.Level.Set(level)
	r.running.WebhooksFile, r.running.MetricsFile, r.running.LogLevel = s.WebhooksFile, s.MetricsFile, s.LogLevel
	return changed, nil
}

// needingRestart returns the keys of changed settings that take effect only after a restart.
func (r *reloader) needingRestart(s settings) (keys []string) {
	before, now := r.running.values(), s.values()
	for _, o := range serverOptions() {
		changed := !reflect.DeepEqual(before[o.key], now[o.key])
		// Compare the key, not its file name. A key that "hoist cluster keyring" has installed is already in use.
		if o.key == "gossip_key_file" {
			key, err := s.gossipKey()
			changed = err != nil || (len(key) > 0) != (r.running.GossipKeyFile != "") || len(key) > 0 && !r.hasKey(key)
		}
		if changed {
			keys = append(keys, o.key)
		}
	}
	return keys
}
