package flagd

// logic is an expression of JSONLogic: an operation, or any other JSON value as a constant.
type logic = any

func op(name string, args ...logic) logic { return map[string][]logic{name: args} }

func variable(path string) logic { return map[string]string{"var": path} }

func and(parts ...logic) logic { return join("and", true, parts) }

func or(parts ...logic) logic { return join("or", false, parts) }

// join folds constants away.
func join(name string, neutral bool, parts []logic) logic {
	var kept []logic
	for _, part := range parts {
		if part == !neutral {
			return part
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

// JSONLogic converts between types freely and cannot ask for one. These tests do, by ways on which its engines agree.

func isThere(x logic) logic { return op("!==", x, nil) }

func isText(x logic) logic { return op("===", x, op("cat", x)) }

// isList rests on merge, which makes a list of anything else.
func isList(x logic) logic { return and(isThere(x), not(op("in", x, op("merge", x)))) }

func isNumber(x logic) logic {
	return and(isThere(x), not(isText(x)), not(isList(x)), beginsWithOneOf(x, "-0123456789"))
}

// isBool asks twice, because to Python 1 is true.
func isBool(x logic) logic {
	return and(op("in", x, []bool{true, false}), not(beginsWithOneOf(x, "01")))
}

func isScalar(x logic) logic { return or(isText(x), isNumber(x), isBool(x)) }

func isObject(x logic) logic { return and(isThere(x), not(isList(x)), not(isScalar(x))) }

// beginsWithOneOf holds for the empty text too.
func beginsWithOneOf(x logic, characters string) logic {
	return op("in", op("substr", op("cat", x), 0, 1), characters)
}
