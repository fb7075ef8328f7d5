package clustertest

// DiskSize is the size of a Disk in bytes. Stored data does not use up space; only SetFree fills the disk.
const DiskSize = 100 << 30

// diskSpace is the simulated space usage of a disk.
type diskSpace struct {
	free    uint64
	ballast uint64
}

// SetFree sets the free space in bytes. At 0, every write fails with ENOSPC. Deleting the ballast adds to the free space.
func (d *Disk) SetFree(bytes uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.space.free = bytes
}

// Space implements storage.DiskSpace.
func (d *Disk) Space() (free, size uint64, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.space.free, DiskSize, nil
}

// Ballast implements storage.DiskSpace.
func (d *Disk) Ballast() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return int64(d.space.ballast)
}

// SetBallast implements storage.DiskSpace.
func (d *Disk) SetBallast(bytes int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.space.free += d.space.ballast
	d.space.ballast = uint64(bytes)
	d.space.free -= min(d.space.free, d.space.ballast)
	return nil
}
