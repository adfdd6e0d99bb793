package planted

// Bugs in the packing of leaves.
func init() {
	bugs = append(bugs, []bug{
		{"packed-double-slash", "//a is taken for a packed child of the root", []edit{
			{"fsm/store.go", `slash < 0 || slash == 1`, `slash < 0`},
		}, "fsm:Pack"},
		{"packed-twice", "a node that moves to the table also stays in its parent", []edit{
			{"fsm/store.go", `		m.deleteNode(path)`, `		m.nodes.packed--`},
		}, "fsm:Pack"},
		{"packed-count-only-grows", "a checkpoint skips a directory that has a node in the table", []edit{
			{"fsm/size.go", `parent.packed += by`, `parent.packed += max(by, 0)`},
		}, "fsm:PackingIsInvisible"},
		{"packed-acl-lost", "a packed node is open to everybody", []edit{
			{"fsm/store.go", `if f.acl != 0 {`, `if false {`},
		}, "fsm:Pack"},
		{"packed-view-changes", "a set of a packed node changes earlier views", []edit{
			{"fsm/store.go", "busyVersion:\n\t\t_, parent := m.mutableDir(op.Parent(path))", "busyVersion:\n\t\tp, _ := m.nodes.Get(op.Parent(path))\n\t\tparent := p.dir()"},
		}, "fsm:Pack"},
		{"packed-parent", "the loader packs a node that has children", []edit{
			{"fsm/loadtree.go", `case string(x.path) == next:`, `case false:`},
		}, "fsm:Pack"},
		{"packed-name-overwritten", "the index of sequence nodes points into the loader's buffer", []edit{
			{"fsm/loadtree.go", `l.addToSequence(string(x.path), n)`, `l.addToSequence(path, n)`},
			{"fsm/lock.go", `strings.Clone(sn.Name)`, `strings.TrimSpace(sn.Name)`},
		}, "fsm:Pack"},
	}...)
}
