package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"os"
	"slices"
	"time"

	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"
)

// The layout of a bbolt file. Each page has a 16-byte header, then 16-byte elements, then their keys and values in the same order. The
// first two pages are meta pages, of which the newer is current.
const (
	pageHeader    = 16
	pageElement   = 16
	pageBranch    = 1
	pageLeaf      = 2
	pageMeta      = 4
	pageFreelist  = 16
	metaSize      = 64
	metaEndOffset = 40 // of the high-water mark
	metaMagic     = 0xED0CDAED
	metaVersion   = 2
	noFreelist    = ^uint64(0)
	bucketHeader  = 16
	elementBucket = 1
)

// pageChecker validates the pages of a bbolt file before bbolt opens it. On a corrupt page, bbolt either returns wrong data or panics in
// its own goroutine, where the panic cannot be recovered.
type pageChecker struct {
	file    *os.File
	size    uint64   // page size in bytes
	end     uint64   // high-water mark: the first page that was never used
	visited []bool   // pages visited so far
	depth   int      // tree depth of the current page
	reads   [][]byte // one buffer per depth, because a page stays in use while its children are read
}

// checkPages checks the file while it holds bbolt's lock. each is called for every value that is not a bucket; it may be nil.
func checkPages(path string, each func(bucket string, key, value []byte) error) error {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return nil // bbolt creates it
	}
	if err != nil {
		return err
	}
	// a read-only open takes the lock without walking the pages
	lock, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return err
	}
	f, err := os.Open(path)
	if err != nil {
		return errors.Join(err, lock.Close())
	}
	err = (&pageChecker{file: f}).check(each)
	return errors.Join(err, f.Close(), lock.Close())
}

// check visits every page that is in use. The root tree holds the buckets, and each bucket is a tree of values.
func (p *pageChecker) check(each func(bucket string, key, value []byte) error) error {
	newest, err := p.readMeta()
	if err != nil {
		return err
	}
	buckets := func(name, header []byte, flags uint32) error {
		if flags != elementBucket || len(header) < bucketHeader {
			return fmt.Errorf("%q is not a bucket", name)
		}
		values := func(key, value []byte, flags uint32) error {
			if flags != 0 {
				return fmt.Errorf("a value of %q is a bucket", name)
			}
			if each == nil {
				return nil
			}
			return each(string(name), key, value)
		}
		if root := binary.NativeEndian.Uint64(header); root != 0 {
			return p.checkTree(root, nil, nil, values)
		}
		_, err := p.checkElements(0, header[bucketHeader:], nil, nil, values) // a small bucket is stored inline in its parent
		return err
	}
	if err := p.checkTree(newest.root, nil, nil, buckets); err != nil {
		return err
	}
	if newest.freelist == noFreelist {
		return nil
	}
	return p.checkFreelist(newest.freelist)
}

// metaPage holds the root page of the bucket tree, the freelist page, the high-water mark and the transaction ID.
type metaPage struct{ root, freelist, end, transaction uint64 }

// readMeta reads both meta pages and returns the newer. Both must be intact: the corrupt one might be the newer, and ignoring it would lose
// the last write.
func (p *pageChecker) readMeta() (newest metaPage, err error) {
	// The first meta page is at offset 0 and supplies the page size needed to find the second.
	p.size = pageHeader + metaSize
	for i := range uint64(2) {
		b := make([]byte, pageHeader+metaSize)
		if _, err := p.file.ReadAt(b, int64(i*p.size)); err != nil {
			return newest, fmt.Errorf("page %d: %w", i, err)
		}
		m, sum := b[pageHeader:], fnv.New64a()
		sum.Write(m[:56])
		if binary.NativeEndian.Uint64(b) != i || binary.NativeEndian.Uint16(b[8:]) != pageMeta ||
			binary.NativeEndian.Uint32(m) != metaMagic ||
			binary.NativeEndian.Uint32(m[4:]) != metaVersion || binary.NativeEndian.Uint64(m[56:]) != sum.Sum64() {
			return newest, fmt.Errorf("page %d: %w", i, ErrChecksum)
		}
		u := func(at int) uint64 { return binary.NativeEndian.Uint64(m[at:]) }
		p.size = uint64(binary.NativeEndian.Uint32(m[8:]))
		if m := (metaPage{root: u(16), freelist: u(32), end: u(metaEndOffset), transaction: u(48)}); i == 0 ||
			m.transaction > newest.transaction {
			newest = m
		}
	}
	info, err := p.file.Stat()
	if err != nil {
		return newest, err
	}
	p.end = newest.end
	if p.end > uint64(info.Size())/p.size {
		return newest, fmt.Errorf("the file ends before page %d", p.end-1)
	}
	p.visited = make([]bool, p.end)
	return newest, nil
}

// read returns a page with its overflow pages. It fails if any of them was already visited.
func (p *pageChecker) read(id uint64) ([]byte, error) {
	if id < 2 || id >= p.end {
		return nil, fmt.Errorf("page %d is beyond the file's %d", id, p.end)
	}
	if p.depth == len(p.reads) {
		p.reads = append(p.reads, make([]byte, p.size))
	}
	b := p.reads[p.depth]
	if _, err := p.file.ReadAt(b, int64(id*p.size)); err != nil {
		return nil, fmt.Errorf("page %d: %w", id, err)
	}
	if headerID := binary.NativeEndian.Uint64(b); headerID != id {
		return nil, fmt.Errorf("page %d has the header of page %d", id, headerID)
	}
	more := uint64(binary.NativeEndian.Uint32(b[12:]))
	if id+more >= p.end {
		return nil, fmt.Errorf("page %d runs over the end of the file", id)
	}
	for i := id; i <= id+more; i++ {
		if p.visited[i] {
			return nil, fmt.Errorf("page %d is referenced twice", i)
		}
		p.visited[i] = true
	}
	// Overflow pages follow directly and have no header.
	if more > 0 {
		b = make([]byte, (more+1)*p.size)
		if _, err := p.file.ReadAt(b, int64(id*p.size)); err != nil {
			return nil, fmt.Errorf("page %d: %w", id, err)
		}
	}
	return b, nil
}

// checkTree checks a page and its descendants. Their keys must be in the range [low, high), where nil means unbounded.
func (p *pageChecker) checkTree(id uint64, low, high []byte, leaf func(key, value []byte, flags uint32) error) error {
	b, err := p.read(id)
	if err != nil {
		return err
	}
	p.depth++
	defer func() { p.depth-- }()
	used, err := p.checkElements(id, b, low, high, leaf)
	if err == nil && (used+p.size-1)/p.size*p.size != uint64(len(b)) {
		err = fmt.Errorf("page %d uses %d bytes but spans %d", id, used, len(b))
	}
	return err
}

// checkElements checks a page's elements and descendants, and returns the number of bytes that the page uses.
func (p *pageChecker) checkElements(
	id uint64, b []byte, low, high []byte, leaf func(key, value []byte, flags uint32) error,
) (uint64, error) {
	if len(b) < pageHeader {
		return 0, fmt.Errorf("page %d ends within its header", id)
	}
	kind, count := binary.NativeEndian.Uint16(b[8:]), uint64(binary.NativeEndian.Uint16(b[10:]))
	if kind != pageLeaf && (kind != pageBranch || id == 0 || count == 0) {
		return 0, fmt.Errorf("page %d has unknown type %d", id, kind)
	}
	at := pageHeader + pageElement*count
	var before []byte
	var keys [][]byte // first keys of the child pages
	var below []uint64
	for i := range count {
		offset := pageHeader + pageElement*i
		if offset+pageElement > uint64(len(b)) {
			return 0, fmt.Errorf("page %d ends within its elements", id)
		}
		u := func(at uint64) uint64 { return uint64(binary.NativeEndian.Uint32(b[offset+at:])) }
		begins, keySize, valueSize := offset+u(4), u(8), u(12)
		// The elements of a branch have no value, and their fields are in another order.
		if kind == pageBranch {
			begins, keySize, valueSize = offset+u(0), u(4), 0
		}
		// bbolt writes keys and values without gaps, in the order of their elements.
		if begins != at || at+keySize+valueSize > uint64(len(b)) {
			return 0, fmt.Errorf("element %d of page %d has an invalid offset", i, id)
		}
		key := b[at : at+keySize]
		if bytes.Compare(key, low) < 0 || high != nil && bytes.Compare(key, high) >= 0 || i > 0 && bytes.Compare(key, before) <= 0 {
			return 0, fmt.Errorf("the key of element %d of page %d is out of order", i, id)
		}
		before = key
		if kind == pageBranch {
			keys = append(keys, key)
			below = append(below, binary.NativeEndian.Uint64(b[offset+8:]))
		} else if err := leaf(key, b[at+keySize:at+keySize+valueSize], uint32(u(0))); err != nil {
			return 0, err
		}
		at += keySize + valueSize
	}
	for i, page := range below {
		next := high
		if i+1 < len(keys) {
			next = keys[i+1]
		}
		if err := p.checkTree(page, keys[i], next, leaf); err != nil {
			return 0, err
		}
	}
	return at, nil
}

// checkFreelist checks that every page is either in use or on the freelist.
func (p *pageChecker) checkFreelist(id uint64) error {
	b, err := p.read(id)
	if err != nil {
		return err
	}
	count, list := uint64(binary.NativeEndian.Uint16(b[10:])), b[pageHeader:]
	if count == 0xFFFF {
		count, list = binary.NativeEndian.Uint64(list), list[8:]
	}
	if binary.NativeEndian.Uint16(b[8:]) != pageFreelist || count > uint64(len(list))/8 {
		return fmt.Errorf("page %d is not a freelist page", id)
	}
	for i := range count {
		free := binary.NativeEndian.Uint64(list[8*i:])
		if free < 2 || free >= p.end || p.visited[free] {
			return fmt.Errorf("page %d is free and in use", free)
		}
		p.visited[free] = true
	}
	if lost := slices.Index(p.visited[2:], false); lost >= 0 {
		return fmt.Errorf("page %d is neither free nor in use", lost+2)
	}
	return nil
}

// checkBolt checks the file that holds the log, terms and votes. It also checks the keys, because a vote under a corrupt key would look
// like no vote.
func checkBolt(path string) error {
	return checkPages(path, func(bucket string, key, value []byte) (err error) {
		switch name := string(key); {
		case bucket == "logs" && len(key) == 8: // GetLog checks the entry itself
		case bucket == "conf" && (name == "CurrentTerm" || name == "LastVoteTerm"):
			_, err = decodeNumber(key, value)
		case bucket == "conf" && name == "LastVoteCand":
			_, err = decodeString(key, value)
		default: // a newer release may have written it, in which case its checksum also covers the key
			if _, whole := decodeValue(key, value); !whole || bucket != "conf" {
				err = fmt.Errorf("unexpected key %q in bucket %q", key, bucket)
			}
		}
		return err
	})
}

// boltError explains why a bbolt file could not be opened.
func boltError(dir, name string, err error) error {
	if errors.Is(err, bbolterrors.ErrTimeout) {
		return fmt.Errorf("data directory %s is %w: stop that one or choose another directory", dir, ErrInUse)
	}
	if err != nil {
		return Corrupted(name, fmt.Errorf("open the log in %s: %w", dir, err))
	}
	return nil
}
