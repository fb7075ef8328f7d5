package usage

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hoistflags/hoist/internal/system/sealed"
)

// Periods in seconds.
const (
	minute = 60
	hour   = 60 * minute
	day    = 24 * hour

	retention = 30 * day
)

// maxUnsaved is the number of hours that stay in memory while they cannot be written.
const maxUnsaved = 3

// dayDelay is how long after midnight UTC the day's file is built, so that a clock correction cannot reopen the day.
const dayDelay = 5 * minute

func floor(t, step int64) int64 { return t - t%step }

// fileID identifies the file of an hour or a day.
type fileID struct{ start, length int64 }

const (
	hourLayout = "hour-2006-01-02T15"
	dayLayout  = "day-2006-01-02"
)

func (f fileID) name() string {
	if f.length == day {
		return time.Unix(f.start, 0).UTC().Format(dayLayout)
	}
	return time.Unix(f.start, 0).UTC().Format(hourLayout)
}

func parseFileName(name string) (fileID, bool) {
	if t, err := time.Parse(hourLayout, name); err == nil {
		return fileID{t.Unix(), hour}, true
	}
	t, err := time.Parse(dayLayout, name)
	return fileID{t.Unix(), day}, err == nil
}

// dayFile returns the file of the day that contains f.
func (f fileID) dayFile() fileID { return fileID{floor(f.start, day), day} }

func (f fileID) newBlock() *block {
	if f.length == day {
		return newBlock(f.start, hour, 24)
	}
	return newBlock(f.start, minute, 60)
}

// history is one environment's usage on one server: the current hour in memory, a file for each of the last 24 hours, and a file for each
// of the last 30 days. Only one goroutine may call save, compact and purge.
type history struct {
	files  files
	dir    string
	logger *slog.Logger
	warned sync.Map // set of fileID: unreadable files that were logged

	// layout is locked for writing while counts move between memory, hour files and day files, so that a query sees each count once. It is
	// acquired before mu.
	layout sync.RWMutex

	mu   sync.Mutex
	open map[int64]*openHour // by start
}

// openHour is an hour that is held in memory. It includes the contents of its file.
type openHour struct {
	*block
	changes, saved int // differ while the file is out of date
}

// update calls change with the block of the current hour.
func (h *history) update(now int64, change func(*block)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	id := fileID{floor(now, hour), hour}
	o := h.open[id.start]
	if o == nil {
		o = &openHour{block: id.newBlock()}
		stored, _ := h.load(id, selection{}) // an unreadable file is replaced, and the block records the loss
		o.merge(stored, selection{})
		h.open[id.start] = o
	}
	change(o.block)
	o.changes++
}

// load returns the selected records of a file. A missing file is an empty block, and an unreadable file an empty block that is marked as
// damaged. The error is set only if reading again may succeed.
func (h *history) load(id fileID, s selection) (*block, error) {
	name := h.dir + "/" + id.name()
	data, err := h.files.read(name)
	if errors.Is(err, fs.ErrNotExist) {
		return id.newBlock(), nil
	}
	if err == nil {
		var b *block
		if b, err = decodeBlock(data, s); err == nil && b.start == id.start && b.end() == id.start+id.length {
			return b, nil
		}
		err = errEncoding
	}
	if _, again := h.warned.LoadOrStore(id, true); !again {
		h.logger.Warn("cannot read a usage file; its counts are reported as lost", "file", name, "error", err)
	}
	b := id.newBlock()
	b.damaged = []span{{b.start, b.end()}}
	if errors.Is(err, sealed.ErrDamaged) || errors.Is(err, errEncoding) {
		err = nil
	}
	return b, err
}

func (h *history) store(id fileID, data []byte) error {
	h.warned.Delete(id)
	return h.files.write(h.dir+"/"+id.name(), data)
}

// list returns the files, newest first, and the names of temporary files.
func (h *history) list() (ids []fileID, temporary []string, err error) {
	names, err := h.files.list(h.dir)
	for _, name := range slices.Backward(names) { // hours sort after days
		if id, ok := parseFileName(name); ok {
			ids = append(ids, id)
		} else {
			temporary = append(temporary, name)
		}
	}
	return ids, temporary, err
}

// read merges the selected records since the start of out into out. It starts with the newest, so that the limits drop the oldest names.
func (h *history) read(ctx context.Context, out *block, s selection, now int64) error {
	h.layout.RLock()
	defer h.layout.RUnlock()
	ids, _, err := h.list()
	if err != nil {
		return err
	}
	// A day is read from its hour files if minutes are needed, if they cover its part of the window, or if it has no file yet.
	byDay := func(id fileID) bool {
		return out.step >= hour && max(id.dayFile().start, out.start) < floor(now-day, hour) && slices.Contains(ids, id.dayFile())
	}
	inMemory := map[int64]bool{}
	h.mu.Lock()
	for start, o := range h.open {
		if inMemory[start] = true; o.end() > out.start {
			out.merge(o.block, s)
		}
	}
	h.mu.Unlock()
	for _, id := range ids {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if id.start+id.length > out.start && byDay(id) == (id.length == day) && (id.length == day || !inMemory[id.start]) {
			b, _ := h.load(id, s) // the block records the failure
			out.merge(b, s)
		}
	}
	return nil
}

// save writes the hours that changed, and releases the memory of past hours. It returns the periods that it had to discard.
func (h *history) save(now int64) (lost []span, err error) {
	h.mu.Lock()
	starts := slices.Sorted(maps.Keys(h.open))
	h.mu.Unlock()
	for i, start := range starts {
		failure := h.saveHour(start)
		err = errors.Join(err, failure)
		if start == floor(now, hour) {
			continue
		}
		h.layout.Lock()
		h.mu.Lock()
		if o := h.open[start]; o.saved == o.changes {
			delete(h.open, start)
		} else if failure != nil && len(starts)-i > maxUnsaved {
			delete(h.open, start)
			lost = append(lost, span{start, start + hour})
		}
		h.mu.Unlock()
		h.layout.Unlock()
	}
	return lost, err
}

func (h *history) saveHour(start int64) error {
	h.mu.Lock()
	o := h.open[start]
	changes := o.changes
	if changes == o.saved {
		h.mu.Unlock()
		return nil
	}
	data := o.encode()
	h.mu.Unlock()
	if err := h.store(fileID{start, hour}, data); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	o.saved = changes
	return nil
}

// compact builds the files of completed days and deletes expired files. It builds no day unless all past hours are saved. Every step can be
// repeated after a crash.
func (h *history) compact(now int64, saved bool) error {
	ids, obsolete, err := h.list()
	if err != nil {
		return err
	}
	for _, id := range ids {
		whole := id.dayFile()
		if whole.start < floor(now-retention, day) {
			obsolete = append(obsolete, id.name())
			continue
		}
		if id.length == day || !saved || now < whole.start+day+dayDelay {
			continue
		}
		if !slices.Contains(ids, whole) {
			if err := h.buildDay(whole); err != nil {
				return err
			}
			ids = append(ids, whole)
		}
		if id.start < floor(now-day, hour)-hour { // the extra hour serves queries from a server whose clock is behind
			obsolete = append(obsolete, id.name())
		}
	}
	h.layout.Lock()
	defer h.layout.Unlock()
	for _, name := range obsolete {
		err = errors.Join(err, h.files.remove(h.dir+"/"+name))
	}
	return err
}

func (h *history) buildDay(id fileID) error {
	whole := id.newBlock()
	for start := id.start + day - hour; start >= id.start; start -= hour {
		part, err := h.load(fileID{start, hour}, selection{})
		if err != nil {
			return err
		}
		whole.merge(part, selection{})
	}
	return h.store(id, whole.encode())
}

// purge removes the records of deleted flags from memory, and from the files that end after since.
func (h *history) purge(since int64, deleted func(recordKey) bool) error {
	h.mu.Lock()
	for _, o := range h.open {
		before := len(o.records)
		maps.DeleteFunc(o.records, func(key recordKey, _ *record) bool { return deleted(key) })
		o.changes += before - len(o.records)
	}
	h.mu.Unlock()
	ids, _, err := h.list()
	for _, id := range ids {
		if id.start+id.length <= since {
			continue
		}
		// A failure leaves the block empty and the file unchanged.
		found, failure := h.load(id, selection{keep: deleted})
		if len(found.records) > 0 {
			var rest *block
			if rest, failure = h.load(id, selection{keep: func(key recordKey) bool { return !deleted(key) }}); failure == nil {
				failure = h.store(id, rest.encode())
			}
		}
		err = errors.Join(err, failure)
	}
	return err
}
