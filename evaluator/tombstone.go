package evaluator

// Tombstone records the removal of a flag or segment, so that Since can report it.
type Tombstone struct {
	Segment  bool
	Key      string
	Revision uint64
	At       int64 // leader time in unix ms
}

// Tombstones are kept for an hour, and the newest 10,000 are kept regardless of age.
const (
	tombstoneMillis = 60 * 60 * 1000
	tombstoneCount  = 10_000
	tombstoneChunk  = 256
)

// tombstones is a persistent list of tombstones in revision order. It is chunked, so appending copies at most one chunk and pruning drops
// whole chunks.
type tombstones struct {
	chunks [][]Tombstone
	len    int
	floor  uint64 // highest pruned revision; Since fails below it
}

// with returns the list with more appended. It prunes tombstones that exceed both the age limit at time now and the count limit.
func (t tombstones) with(more []Tombstone, now int64) tombstones {
	if len(more) == 0 {
		return t
	}
	chunks := make([][]Tombstone, len(t.chunks), len(t.chunks)+1+len(more)/tombstoneChunk)
	copy(chunks, t.chunks)
	t.chunks = chunks
	t.len += len(more)
	for len(more) > 0 {
		last := len(t.chunks) - 1
		if last < 0 || len(t.chunks[last]) >= tombstoneChunk {
			t.chunks = append(t.chunks, nil)
			last++
		}
		n := min(len(more), tombstoneChunk-len(t.chunks[last]))
		// Older snapshots share the last chunk, so it is copied before anything is added.
		t.chunks[last] = append(append(make([]Tombstone, 0, len(t.chunks[last])+n), t.chunks[last]...), more[:n]...)
		more = more[n:]
	}
	// Prune whole chunks, oldest first, while enough newer tombstones remain and the chunk is older than the age limit.
	for len(t.chunks) > 1 {
		first := t.chunks[0]
		newest := first[len(first)-1]
		if t.len-len(first) < tombstoneCount || now-newest.At < tombstoneMillis {
			break
		}
		t.floor = newest.Revision
		t.len -= len(first)
		t.chunks = t.chunks[1:]
	}
	return t
}

// since calls yield for every tombstone above revision, the oldest first.
func (t tombstones) since(revision uint64, yield func(*Tombstone)) {
	for _, chunk := range t.chunks {
		if chunk[len(chunk)-1].Revision <= revision {
			continue
		}
		for i := range chunk {
			if chunk[i].Revision > revision {
				yield(&chunk[i])
			}
		}
	}
}
