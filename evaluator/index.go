package evaluator

// The compiler repeats the methods of a generic type, for each type argument, in every package that can reach the type through a field.
// Most of hoist reaches a dozen kinds of Index through fsm.State. The methods in this file therefore only convert values, and leave the
// work to hashTable, which is compiled once.

// Index is a persistent hash table with string keys. A write copies one page and the path to it, so a reader holds a version of the whole
// table through one pointer and never locks. Each entry records the revision of its last change and each page its highest revision, so
// Since skips unchanged pages. The zero Index is empty.
type Index[T any] struct{ table hashTable }

// Len returns the number of entries.
func (i *Index[T]) Len() int { return i.table.len }

// Get returns the value stored under key.
func (i *Index[T]) Get(key string) (value T, ok bool) {
	stored, ok := i.table.get(key)
	value, _ = stored.(T) // stored is nil if the key is absent, or if its value is a nil interface
	return value, ok
}

// All calls yield for every entry in no particular order until it returns false.
func (i *Index[T]) All(yield func(key string, value T, revision uint64) bool) {
	walkAs(&i.table, 0, true, yield)
}

// Since calls yield for every entry whose revision is higher than the given one, in no particular order, until it
// returns false. Its cost grows with the pages that changed, not with the entries.
func (i *Index[T]) Since(revision uint64, yield func(key string, value T, revision uint64) bool) {
	walkAs(&i.table, revision, false, yield)
}

// walkAs is hashTable.walk for values of type T. Inlining would compile its closure again for every caller.
//
//go:noinline
func walkAs[T any](t *hashTable, since uint64, all bool, yield func(string, T, uint64) bool) {
	t.walk(since, all, func(key string, stored any, revision uint64) bool {
		value, _ := stored.(T)
		return yield(key, value, revision)
	})
}

// With returns an index that holds value under key and is otherwise the same. The receiver does not change.
func (i *Index[T]) With(key string, value T, revision uint64) *Index[T] {
	return &Index[T]{i.table.with(key, value, revision)}
}

// Without returns an index without key. It is the receiver itself when key is not there.
func (i *Index[T]) Without(key string) *Index[T] {
	if _, ok := i.table.get(key); !ok {
		return i
	}
	return &Index[T]{i.table.without(key)}
}

// Edit batches writes into one new Index, copying each touched page and sheet once. It is not safe for concurrent use and ends with Done.
type Edit[T any] struct{ edit tableEdit }

// Owner identifies a sequence of edits of which only the last result is kept. Each edit modifies in place the pages that an earlier one
// copied, so an intermediate result must not be read once the next edit has begun.
type Owner struct{ _ byte }

// Edit starts an edit. The receiver does not change.
func (i *Index[T]) Edit() *Edit[T] { return i.EditAs(nil) }

// EditAs starts an edit for an owner; a nil owner is equivalent to Edit. If an edit of the same owner produced the receiver, the receiver
// is modified.
func (i *Index[T]) EditAs(owner *Owner) *Edit[T] {
	e := new(Edit[T])
	e.edit.begin(&i.table, owner)
	return e
}

// Done returns the edited index; the edit must not be used again.
func (e *Edit[T]) Done() *Index[T] { return &Index[T]{e.edit.finish()} }

// Get returns the value stored under key, as edited so far.
func (e *Edit[T]) Get(key string) (value T, ok bool) {
	stored, ok := e.edit.next.get(key)
	value, _ = stored.(T)
	return value, ok
}

// Put stores value under key with the revision of this change.
func (e *Edit[T]) Put(key string, value T, revision uint64) { e.edit.put(key, value, revision) }

// Reserve makes room for at least the given total number of entries, if that is several times the current number.
func (e *Edit[T]) Reserve(entries int) { e.edit.reserve(entries) }

// Delete removes key and reports whether it was there.
func (e *Edit[T]) Delete(key string) bool { return e.edit.delete(key) }
