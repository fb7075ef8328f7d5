package exposure

// Table is the stored form of some diagrams. A diagram in it is the position of its node plus one, or None.
type Table struct {
	Variables []variable   `json:"variables,omitempty"`
	Nodes     []storedNode `json:"nodes,omitempty"`
}

// storedNode is a node in a table. It refers only to earlier nodes.
type storedNode struct {
	Variable int     `json:"t,omitzero"` // position plus one; zero for a leaf
	Value    string  `json:"v,omitempty"`
	High     Diagram `json:"h,omitzero"`
	Low      Diagram `json:"l,omitzero"`
}

// Encoder returns a function that adds a diagram to an empty table, and returns its position there.
func (b *Builder) Encoder(table *Table) (store func(Diagram) Diagram) {
	positions, variables := map[Diagram]Diagram{None: None}, map[int32]int{leafVariable: 0}
	store = func(d Diagram) Diagram {
		if position, ok := positions[d]; ok {
			return position
		}
		n := b.nodes[d]
		if _, ok := variables[n.variable]; !ok {
			table.Variables = append(table.Variables, b.variables[n.variable])
			variables[n.variable] = len(table.Variables)
		}
		stored := storedNode{variables[n.variable], n.value, store(n.high), store(n.low)}
		table.Nodes = append(table.Nodes, stored)
		positions[d] = Diagram(len(table.Nodes))
		return positions[d]
	}
	return store
}

// Load reads a table, whose variables can have another order. It returns a function that converts a position to a diagram of the builder.
func (b *Builder) Load(table Table) (at func(Diagram) Diagram) {
	loaded := []Diagram{None}
	at = func(position Diagram) Diagram {
		if position < 0 || int(position) >= len(loaded) {
			b.HasFailed = true
			return None
		}
		return loaded[position]
	}
	for _, n := range table.Nodes {
		if n.Variable <= 0 || n.Variable > len(table.Variables) {
			loaded, b.HasFailed = append(loaded, b.Leaf(n.Value)), b.HasFailed || n.Variable != 0
			continue
		}
		order, high, low := b.orderOf(table.Variables[n.Variable-1]), at(n.High), at(n.Low)
		if b.nodes[high].variable > order && b.nodes[low].variable >= order { // this keeps a long list linear
			loaded = append(loaded, b.branch(order, n.Value, high, low))
		} else {
			loaded = append(loaded, b.choose(b.branch(order, n.Value, Yes, None), high, low))
		}
	}
	return at
}
