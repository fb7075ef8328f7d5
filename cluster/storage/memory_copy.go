package storage

import "maps"

// CopyMemoryStores returns an independent copy of stores made by MemoryStores, like a snapshot of a disk. Stored entries and byte
// slices are never modified, so the copy shares them.
func CopyMemoryStores(s *Stores) *Stores {
	log, snapshots, files := s.Log.(*memoryLog), s.Snapshots.(*memorySnapshots), s.Files.(*memoryFiles)
	log.mu.RLock()
	defer log.mu.RUnlock()
	snapshots.mu.Lock()
	defer snapshots.mu.Unlock()
	files.mu.Lock()
	defer files.mu.Unlock()
	copied := &memoryLog{
		entries: maps.Clone(log.entries),
		first:   log.first,
		last:    log.last,
		values:  maps.Clone(log.values),
		numbers: maps.Clone(log.numbers),
	}
	return &Stores{
		Log: copied, Stable: copied, Files: &memoryFiles{files: maps.Clone(files.files)},
		Snapshots: &memorySnapshots{meta: snapshots.meta, content: snapshots.content},
	}
}
