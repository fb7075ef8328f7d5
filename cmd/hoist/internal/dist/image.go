package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// containerUser is the UID that runs hoist in the container. Kubernetes needs a numeric ID to verify that the user is not root.
const containerUser = 65532

// object is a JSON object. Its fields are encoded in sorted order.
type object = map[string]any

// writeImage writes a tar file in the OCI image layout (github.com/opencontainers/image-spec). manifest.json describes the same content for
// docker load.
func writeImage(file, platform, binary, version string, at time.Time) error {
	program, err := os.ReadFile(binary)
	if err != nil {
		return err
	}
	files, err := rootFiles(program, at)
	if err != nil {
		return err
	}
	var layer bytes.Buffer
	compressed := gzip.NewWriter(&layer)
	if _, err := compressed.Write(files); err != nil {
		return err
	}
	if err := compressed.Close(); err != nil {
		return err
	}

	out, err := os.Create(file)
	if err != nil {
		return err
	}
	defer func() { _ = out.Close() }() // the Close below reports errors
	w := tar.NewWriter(out)
	add := addTar(w, at, 0)
	blob := func(kind string, data []byte) (object, string, error) {
		digest := fmt.Sprintf("%x", sha256.Sum256(data))
		path := "blobs/sha256/" + digest
		return object{
			"mediaType": "application/vnd.oci.image." + kind,
			"digest":    "sha256:" + digest,
			"size":      len(data),
		}, path, add(path, 0o644, data)
	}
	system, architecture, _ := strings.Cut(platform, "/")
	config, err := json.Marshal(object{
		"created": at, "os": system, "architecture": architecture, "config": containerConfig(version),
		"rootfs":  object{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256(files))}},
		"history": []object{{"created": at, "created_by": "make dist"}},
	})
	if err != nil {
		return err
	}
	configPart, configPath, err := blob("config.v1+json", config)
	if err != nil {
		return err
	}
	layerPart, layerPath, err := blob("layer.v1.tar+gzip", layer.Bytes())
	if err != nil {
		return err
	}
	manifest, err := json.Marshal(object{
		"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json", "config": configPart, "layers": []object{layerPart},
	})
	if err != nil {
		return err
	}
	manifestPart, _, err := blob("manifest.v1+json", manifest)
	if err != nil {
		return err
	}
	manifestPart["platform"] = object{"os": system, "architecture": architecture}
	manifestPart["annotations"] = object{
		"org.opencontainers.image.ref.name": version,
		"io.containerd.image.name":          "docker.io/library/hoist:" + version,
	}
	for _, part := range []struct {
		name    string
		content any
	}{
		{"index.json", object{
			"schemaVersion": 2,
			"mediaType":     "application/vnd.oci.image.index.v1+json",
			"manifests":     []object{manifestPart},
		}},
		{"manifest.json", []object{{"Config": configPath, "RepoTags": []string{"hoist:" + version}, "Layers": []string{layerPath}}}},
		{"oci-layout", object{"imageLayoutVersion": "1.0.0"}},
	} {
		data, err := json.Marshal(part.content)
		if err != nil {
			return err
		}
		if err := add(part.name, 0o644, data); err != nil {
			return err
		}
	}
	if err := w.Close(); err != nil {
		return err
	}
	return out.Close()
}

func containerConfig(version string) object {
	return object{
		"User":         fmt.Sprintf("%d:%d", containerUser, containerUser),
		"Entrypoint":   []string{"/usr/bin/hoist"},
		"Cmd":          []string{"server"},
		"Env":          []string{"PATH=/usr/bin", "HOIST_SERVER__DATA_DIR=/var/lib/hoist"},
		"ExposedPorts": object{"7700/tcp": object{}, "7701/tcp": object{}, "7702/tcp": object{}, "7702/udp": object{}},
		"Volumes":      object{"/var/lib/hoist": object{}},
		"Labels": object{
			"org.opencontainers.image.title":       "hoist",
			"org.opencontainers.image.description": "Feature flags and progressive rollouts in one binary",
			"org.opencontainers.image.licenses":    "Apache-2.0",
			"org.opencontainers.image.source":      "https://github.com/hoistflags/hoist",
			"org.opencontainers.image.version":     version,
		},
	}
}

// rootFiles returns the image's file system as a tar file: hoist, the CA bundle for outbound connections, and writable directories.
func rootFiles(program []byte, at time.Time) ([]byte, error) {
	var caBundle bytes.Buffer
	for root := range bundle.Roots() {
		if err := pem.Encode(&caBundle, &pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate}); err != nil {
			return nil, err
		}
	}
	accounts := fmt.Sprintf("root:x:0:0:root:/:/sbin/nologin\nhoist:x:%d:%d:hoist:/var/lib/hoist:/sbin/nologin\n",
		containerUser, containerUser)
	groups := fmt.Sprintf("root:x:0:\nhoist:x:%d:\n", containerUser)

	var all bytes.Buffer
	w := tar.NewWriter(&all)
	byRoot, byHoist := addTar(w, at, 0), addTar(w, at, containerUser)
	for _, f := range []struct {
		add  addFile
		name string
		mode fs.FileMode
		data []byte
	}{
		{byRoot, "etc", fs.ModeDir | 0o755, nil},
		{byRoot, "etc/group", 0o644, []byte(groups)},
		{byHoist, "etc/hoist", fs.ModeDir | 0o755, nil},
		{byRoot, "etc/passwd", 0o644, []byte(accounts)},
		{byRoot, "etc/ssl", fs.ModeDir | 0o755, nil},
		{byRoot, "etc/ssl/certs", fs.ModeDir | 0o755, nil},
		{byRoot, "etc/ssl/certs/ca-certificates.crt", 0o644, caBundle.Bytes()},
		{byRoot, "tmp", fs.ModeDir | fs.ModeSticky | 0o777, nil},
		{byRoot, "usr", fs.ModeDir | 0o755, nil},
		{byRoot, "usr/bin", fs.ModeDir | 0o755, nil},
		{byRoot, "usr/bin/hoist", 0o755, program},
		{byRoot, "var", fs.ModeDir | 0o755, nil},
		{byRoot, "var/lib", fs.ModeDir | 0o755, nil},
		{byHoist, "var/lib/hoist", fs.ModeDir | 0o750, nil},
	} {
		if err := f.add(f.name, f.mode, f.data); err != nil {
			return nil, err
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return all.Bytes(), nil
}
