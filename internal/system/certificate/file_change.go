package certificate

import "os"

// FileStamps records the metadata of some files, to detect that one was replaced or modified. A nil entry denotes a missing file or an
// empty path.
type FileStamps []os.FileInfo

// StatFiles stats the files. That is cheap compared with a handshake, and unlike a file watch it works across symlinks, mounts and copies.
func StatFiles(paths ...string) FileStamps {
	s := make(FileStamps, 0, len(paths))
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			info = nil
		}
		s = append(s, info)
	}
	return s
}

// Same reports whether no file was replaced or modified. It also detects a retargeted symlink, as in a Kubernetes secret.
func (s FileStamps) Same(before FileStamps) bool {
	if len(s) != len(before) {
		return false
	}
	for i, now := range s {
		if now == nil || before[i] == nil {
			if now != before[i] {
				return false
			}
			continue
		}
		if !os.SameFile(now, before[i]) || !now.ModTime().Equal(before[i].ModTime()) || now.Size() != before[i].Size() {
			return false
		}
	}
	return true
}
