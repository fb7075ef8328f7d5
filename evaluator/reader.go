package evaluator

import "bytes"

// Every server decodes definitions from the log, and all of them at startup. They are stored in canonical form, which this hand-written
// reader decodes in a tenth of the JSON library's time. Any other input, including invalid input, falls back to the library, which also
// produces the error messages. A fuzz test checks that both decoders agree.

// reader decodes the output of Canonical: fields in struct order, without white space.
type reader struct {
	scanner
	failed bool // the input is not canonical; all further reads return zero values
}

// expect consumes the byte want, or marks the reader as failed.
func (r *reader) expect(want byte) bool {
	if r.failed || r.pos >= len(r.data) || r.data[r.pos] != want {
		r.failed = true
		return false
	}
	r.pos++
	return true
}

// field consumes the next field name if it equals name, and reports whether it did.
func (r *reader) field(name string) bool {
	if r.failed || r.pos == 0 {
		return false
	}
	at := r.pos
	// Every field except the first is preceded by a comma.
	if r.data[at-1] != '{' {
		if at >= len(r.data) || r.data[at] != ',' {
			return false
		}
		at++
	}
	end := at + len(name) + 3
	if end > len(r.data) || r.data[at] != '"' || r.data[end-2] != '"' || r.data[end-1] != ':' || string(r.data[at+1:end-2]) != name {
		return false
	}
	r.pos = end
	return true
}

// text reads a string. Common words are returned as constants instead of being copied.
func (r *reader) text() string {
	if r.failed || r.pos >= len(r.data) || r.data[r.pos] != '"' {
		r.failed = true
		return ""
	}
	if r.copyStrings {
		if end := bytes.IndexByte(r.data[r.pos+1:min(r.pos+16, len(r.data))], '"'); end >= 0 {
			if word := commonWord(r.data[r.pos+1 : r.pos+1+end]); word != "" {
				r.pos += end + 2
				return word
			}
		}
	}
	text, _, err := r.string()
	r.failed = err != nil
	return text
}

// commonWord returns a constant for a string that occurs in many definitions, and "" for any other.
func commonWord(b []byte) string {
	switch string(b) {
	case "on":
		return "on"
	case "off":
		return "off"
	case "true":
		return "true"
	case "false":
		return "false"
	case "default":
		return "default"
	case "boolean":
		return "boolean"
	case "string":
		return "string"
	case "number":
		return "number"
	case "object":
		return "object"
	case "config":
		return "config"
	case OpIn:
		return OpIn
	case OpSegment:
		return OpSegment
	case OpPrerequisite:
		return OpPrerequisite
	}
	return ""
}

// variant reads a variant key. If the key is in variants, it reuses that string instead of allocating a copy.
func (r *reader) variant(variants []Variant) string {
	if r.copyStrings && !r.failed && r.pos < len(r.data) && r.data[r.pos] == '"' {
		for i := range variants {
			key, end := variants[i].Key, r.pos+1+len(variants[i].Key)
			if end < len(r.data) && r.data[end] == '"' && string(r.data[r.pos+1:end]) == key && isPlain(key) {
				r.pos = end + 1
				return key
			}
		}
	}
	return r.text()
}

func (r *reader) boolean() bool {
	if r.failed || r.pos >= len(r.data) {
		r.failed = true
		return false
	}
	truth := r.data[r.pos] == 't'
	word := "false"
	if truth {
		word = "true"
	}
	r.failed = r.literal(word) != nil
	return truth
}

// integer reads a non-negative integer.
func (r *reader) integer() (n uint64) {
	from := r.pos
	for !r.failed && r.pos < len(r.data) && r.data[r.pos] >= '0' && r.data[r.pos] <= '9' {
		n = 10*n + uint64(r.data[r.pos]-'0')
		r.pos++
	}
	digits := r.pos - from
	if digits == 0 || digits > 18 || digits > 1 && r.data[from] == '0' ||
		r.pos < len(r.data) && (r.data[r.pos] == '.' || r.data[r.pos] == 'e' || r.data[r.pos] == 'E') {
		r.failed = true
	}
	return n
}

// value reads a JSON value. It fails on null, whose meaning depends on the field.
func (r *reader) value() Value {
	if r.failed || r.peek() == 'n' {
		r.failed = true
		return Value{}
	}
	v, err := r.scanner.value(1)
	r.failed = err != nil
	return v.encoded()
}

func (r *reader) pointer() *Value {
	v := r.value()
	return &v
}

// begin consumes the opening bracket of a non-empty list or object. next consumes the separator after an element, and returns false at the
// closing bracket.
func (r *reader) begin(bracket byte) bool { return r.expect(bracket) }

func (r *reader) next(bracket byte) bool {
	if !r.failed && r.pos < len(r.data) && r.data[r.pos] == bracket {
		r.pos++
		return false
	}
	return r.expect(',')
}

// exactCopy returns a copy of list without spare capacity.
func exactCopy[T any](list []T) []T { return append(make([]T, 0, len(list)), list...) }

func (r *reader) stringList() []string {
	var buf [8]string
	list := buf[:0]
	for more := r.begin('['); more; more = r.next(']') {
		list = append(list, r.text())
	}
	return exactCopy(list)
}

func (r *reader) values() []Value {
	var buf [8]Value
	list := buf[:0]
	for more := r.begin('['); more; more = r.next(']') {
		list = append(list, r.value())
	}
	return exactCopy(list)
}

func (r *reader) stringMap() map[string]string {
	members := map[string]string{}
	for more := r.begin('{'); more; more = r.next('}') {
		name := r.text()
		r.expect(':')
		if _, twice := members[name]; twice {
			r.failed = true
		}
		members[name] = r.text()
	}
	return members
}

func (r *reader) metadata() map[string]Value {
	members := map[string]Value{}
	for more := r.begin('{'); more; more = r.next('}') {
		name := r.text()
		r.expect(':')
		if _, twice := members[name]; twice {
			r.failed = true
		}
		members[name] = r.value()
	}
	return members
}
