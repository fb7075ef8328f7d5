// Package sealed writes files atomically with a trailing SHA-256 checksum. A reader gets either exactly what was written or an error, even
// after a crash during the write or disk corruption.
//
//	err := sealed.Write("flags", func(w io.Writer) error { _, err := w.Write(data); return err })
//	data, err := sealed.Read("flags")
package sealed

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/hoistflags/hoist/internal/system/atomicfile"
)

// ErrDamaged reports a checksum mismatch.
var ErrDamaged = errors.New("is damaged: checksum mismatch")

// Write atomically replaces the file with the output of fill. The previous file remains until the new one is complete.
func Write(path string, fill func(io.Writer) error) error {
	// The temporary name is random, because several processes can share a cache file.
	return atomicfile.WriteFunc(path, atomicfile.Options{TempName: filepath.Base(path) + ".*"}, func(f *os.File) error {
		sum := sha256.New()
		w := bufio.NewWriterSize(io.MultiWriter(f, sum), 256<<10)
		if err := errors.Join(fill(w), w.Flush()); err != nil {
			return err
		}
		_, err := f.Write(sum.Sum(nil))
		return err
	})
}

// Read returns the file's content without the checksum. It returns fs.ErrNotExist for a missing file and ErrDamaged for a corrupt one.
func Read(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	at := len(data) - sha256.Size
	if at < 0 {
		return nil, ErrDamaged
	}
	if sum := sha256.Sum256(data[:at]); !bytes.Equal(sum[:], data[at:]) {
		return nil, ErrDamaged
	}
	return data[:at], nil
}
