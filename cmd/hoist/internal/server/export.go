package server

import (
	"path/filepath"
	"time"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/export"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// exportConfig reads the export settings. It returns nil if export is off.
func (s *settings) exportConfig() (*export.Config, error) {
	every, err := parseDuration("export_every", s.ExportEvery)
	if err != nil {
		return nil, err
	}
	size, err := parseSize("export_buffer", s.ExportBuffer)
	if err != nil {
		return nil, err
	}
	cfg := &export.Config{
		Destination: export.Folder(s.ExportDir),
		Every:       every,
		BufferDir:   filepath.Join(s.DataDir, "export-buffer"),
		BufferBytes: size,
	}
	switch {
	case s.ExportDir == "" && s.ExportS3 == "":
		return nil, nil //nolint:nilnil // export is off
	case s.ExportDir != "" && s.ExportS3 != "":
		return nil, failure.New("remove one of them", "export_dir and export_s3 are both set: expected one destination")
	case every < time.Second || every > time.Hour:
		return nil, failure.New("--export-every 1m", "invalid export_every %q: expected 1s to 1h", s.ExportEvery)
	case size < 1<<20:
		return nil, failure.New("--export-buffer 1GiB", "invalid export_buffer %q: expected at least 1MiB", s.ExportBuffer)
	case s.ExportS3 != "":
		cfg.Destination, err = openBucket("export_s3", s.ExportS3)
	}
	return cfg, err
}

// startExport returns nil if export is off.
func startExport(c *Config, node *cluster.Node) (*export.Exporter, error) {
	if c.Export == nil {
		return nil, nil //nolint:nilnil // export is off
	}
	cfg := *c.Export
	cfg.DiskSpare, cfg.Logger, cfg.Registry = node.DiskSpare, c.Cluster.Logger, c.Registry
	return export.Start(cfg)
}

func (e *events) closeExport() error {
	if e.exporter == nil {
		return nil
	}
	return e.exporter.Close()
}
