package evaluator

import "github.com/hoistflags/hoist/evaluator/pmap"

// sameText is a == b, optimised for short strings. Two overlapping loads are cheaper than the call into the runtime.
func sameText(a, b string) bool {
	n := len(a)
	if n != len(b) {
		return false
	}
	switch {
	case n > 16:
		return a == b
	case n >= 8:
		return pmap.Load64(a, 0) == pmap.Load64(b, 0) && pmap.Load64(a, n-8) == pmap.Load64(b, n-8)
	case n >= 4:
		return pmap.Load32(a, 0) == pmap.Load32(b, 0) && pmap.Load32(a, n-4) == pmap.Load32(b, n-4)
	}
	return n == 0 || (a[0] == b[0] && a[n>>1] == b[n>>1] && a[n-1] == b[n-1])
}
