package check

import (
	"testing"

	"github.com/coord-kv/coord/op"
)

func TestPast(t *testing.T) {
	for why, spoil := range map[string]func(*PastRead){
		"":              func(*PastRead) {},
		"holds":         func(r *PastRead) { r.Nodes[0].Data = []byte("2") },
		"is missing":    func(r *PastRead) { r.Nodes = nil },
		"isn't listed":  func(r *PastRead) { r.Changes = r.Changes[1:] },
		"didn't happen": func(r *PastRead) { r.Changes = append(r.Changes, op.Event{Zxid: 2, Path: "/a/b"}) },
		"means zxid 2":  func(r *PastRead) { r.Time += 1000 },
	} {
		s := newStory(t)
		stat := *s.create("/a", "1").Result.Stat
		s.set("/a", "2")
		r := PastRead{
			Path: "/a", Time: stat.Mtime, Zxid: 1, Now: 2, Nodes: []op.Node{{Path: "/a", Data: []byte("1"), Stat: stat}},
			Changes: []op.Event{{Zxid: 1, Path: "/a"}, {Zxid: 2, Path: "/a"}},
		}
		spoil(&r)
		s.h.Past = []PastRead{r}
		if why == "" {
			s.accepts()
		} else {
			s.rejects(Past, why)
		}
	}
}
