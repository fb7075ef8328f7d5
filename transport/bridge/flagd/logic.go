package flagd

// logic is an expression of JSONLogic: an operation, or any other JSON value as a constant.
type logic = any

func op(name string, args ...logic) logic { return map[string][]logic{name: args} }

func variable(path string) logic { return map[string]string{"var": path} }

func and(parts ...logic) logic { return join("and", true, parts) }

func or(parts ...logic) logic { return join("or", false, parts) }

// join folds constants away, and operations of its own kind into itself.
func join(name string, neutral bool, parts []logic) logic {
	var kept []logic
	for _, part := range parts {
		if part == !neutral {
			return part
		} else if inner, ok := part.(map[string][]logic); ok && inner[name] != nil {
			kept = append(kept, inner[name]...)
		} else if part != neutral {
			kept = append(kept, part)
		}
	}
	switch len(kept) {
	case 0:
		return neutral
	case 1:
		return kept[0]
	}
	return op(name, kept...)
}

func not(x logic) logic {
	if constant, ok := x.(bool); ok {
		return !constant
	}
	return op("!", x)
}

// JSONLogic converts between types freely and cannot ask for one. The tests below do, in an order that these engines all get through:
//
//	Go          cat fails on booleans, lists and objects; in finds 0 among any texts; a list or an object is not equal to itself
//	JavaScript  comparing a word with a number fails
//	Python      true is 1, and false is 0

func is(x, y logic) logic { return op("===", x, y) }

func isThere(x logic) logic { return op("!==", x, nil) }

// looksBool holds for booleans, and in Python for 0 and 1.
func looksBool(x logic) logic { return or(is(x, true), is(x, false)) }

func isBool(x logic) logic { return and(looksBool(x), not(isBit(x))) }

// isBit holds for the numbers 0 and 1.
func isBit(x logic) logic { return and(or(is(x, 0), is(x, 1)), op("in", op("cat", x), "01")) }

func isText(x logic) logic { return and(is(x, x), not(looksBool(x)), is(x, op("cat", x))) }

// isSingle holds for no list: merge makes a list of anything else.
func isSingle(x logic) logic { return op("in", x, op("merge", x)) }

func isList(x logic) logic { return and(isThere(x), not(isSingle(x))) }

// looksNumeric holds for booleans and numbers, and for texts that are empty or begin like a number.
func looksNumeric(x logic) logic {
	return and(isThere(x), is(x, x), or(looksBool(x), op("in", op("substr", op("cat", x), 0, 1), " +-.0123456789")), isSingle(x))
}

func isNumber(x logic) logic { return and(looksNumeric(x), not(isBool(x)), not(is(x, op("cat", x)))) }

func isScalar(x logic) logic { return or(isText(x), looksNumeric(x)) }

func isObject(x logic) logic { return and(isThere(x), not(isScalar(x)), isSingle(x)) }
