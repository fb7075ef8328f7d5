package pmap

import "math/bits"

// Odd 64-bit constants without structure (digits of pi and e), for Hash.
const (
	MixA = 0x243f6a8885a308d3
	MixB = 0x13198a2e03707345
	mixC = 0xadf85458a2bb4a9b
)

// Hash is the hash function of Map: one folded 64x64 multiplication per 16 bytes. Its values are never stored or sent.
// It has no seed, so every process behaves the same. It does not resist deliberate collisions: only callers with write access choose the
// keys, and collisions only slow down a page or set.
func Hash[T ~string | ~[]byte](s T) uint64 {
	var a, b uint64
	h := uint64(MixA)
	n := len(s)
	switch {
	case n > 16:
		i := 0
		for ; n-i > 16; i += 16 {
			h = Fold(Load64(s, i)^MixB, Load64(s, i+8)^h)
		}
		a, b = Load64(s, n-16), Load64(s, n-8)
	case n >= 8:
		a, b = Load64(s, 0), Load64(s, n-8)
	case n >= 4:
		a, b = uint64(Load32(s, 0)), uint64(Load32(s, n-4))
	case n > 0:
		a = uint64(s[0])<<16 | uint64(s[n>>1])<<8 | uint64(s[n-1])
	}
	return Fold(a^MixB^uint64(n), Fold(b^h, mixC)^MixA)
}

// Fold returns the XOR of both halves of the 128-bit product, so that every input bit affects the result.
func Fold(a, b uint64) uint64 {
	high, low := bits.Mul64(a, b)
	return high ^ low
}

// Load32 returns the four bytes at offset i as a little-endian number.
func Load32[T ~string | ~[]byte](s T, i int) uint32 {
	s = s[i : i+4]
	return uint32(s[0]) | uint32(s[1])<<8 | uint32(s[2])<<16 | uint32(s[3])<<24
}

// Load64 returns the eight bytes at offset i as a little-endian number.
func Load64[T ~string | ~[]byte](s T, i int) uint64 {
	s = s[i : i+8]
	return uint64(s[0]) | uint64(s[1])<<8 | uint64(s[2])<<16 | uint64(s[3])<<24 |
		uint64(s[4])<<32 | uint64(s[5])<<40 | uint64(s[6])<<48 | uint64(s[7])<<56
}
