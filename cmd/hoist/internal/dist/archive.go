package main

import (
	"archive/tar"
	"archive/zip"
	"compress/gzip"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"
)

// addFile adds one file or directory to an archive. data is nil for a directory.
type addFile func(name string, mode fs.FileMode, data []byte) error

// archive writes a directory, under its base name, to an archive with entries in lexical order.
func archive(file, folder string, at time.Time) error {
	out, err := os.Create(file)
	if err != nil {
		return err
	}
	defer func() { _ = out.Close() }() // the Close below reports errors
	add, finish := tarGz(out, at)
	if strings.HasSuffix(file, ".zip") {
		add, finish = zipped(out, at)
	}
	if err := addFolder(add, folder, filepath.Base(folder)); err != nil {
		return err
	}
	if err := finish(); err != nil {
		return err
	}
	return out.Close()
}

// addFolder adds a directory's contents under the name as. An empty name means the archive root.
func addFolder(add addFile, folder, as string) error {
	return filepath.WalkDir(folder, func(file string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		relative, err := filepath.Rel(folder, file)
		if err != nil {
			return err
		}
		name := path.Join(as, filepath.ToSlash(relative))
		if entry.IsDir() {
			if name == "." {
				return nil
			}
			return add(name, fs.ModeDir|0o755, nil)
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		data, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		mode := fs.FileMode(0o644)
		if info.Mode()&0o111 != 0 {
			mode = 0o755
		}
		return add(name, mode, data)
	})
}

func tarGz(out io.Writer, at time.Time) (addFile, func() error) {
	compressed := gzip.NewWriter(out)
	w := tar.NewWriter(compressed)
	return addTar(w, at, 0), func() error {
		if err := w.Close(); err != nil {
			return err
		}
		return compressed.Close()
	}
}

// addTar records owners by numeric ID, because user names differ between systems.
func addTar(w *tar.Writer, at time.Time, owner int) addFile {
	return func(name string, mode fs.FileMode, data []byte) error {
		header := &tar.Header{
			Name:     name,
			Mode:     int64(mode.Perm()),
			Size:     int64(len(data)),
			ModTime:  at,
			Typeflag: tar.TypeReg,
			Uid:      owner,
			Gid:      owner,
			Format:   tar.FormatPAX,
		}
		if mode.IsDir() {
			header.Typeflag, header.Name = tar.TypeDir, name+"/"
		}
		if mode&fs.ModeSticky != 0 {
			header.Mode |= 0o1000
		}
		if err := w.WriteHeader(header); err != nil {
			return err
		}
		_, err := w.Write(data)
		return err
	}
}

func zipped(out io.Writer, at time.Time) (addFile, func() error) {
	w := zip.NewWriter(out)
	return func(name string, mode fs.FileMode, data []byte) error {
		header := &zip.FileHeader{Name: name, Method: zip.Deflate, Modified: at}
		if mode.IsDir() {
			header.Name, header.Method = name+"/", zip.Store
		}
		header.SetMode(mode)
		file, err := w.CreateHeader(header)
		if err != nil {
			return err
		}
		_, err = file.Write(data)
		return err
	}, w.Close
}
