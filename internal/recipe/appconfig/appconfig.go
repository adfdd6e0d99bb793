// Package appconfig stores the configuration of applications: values that can be changed together, with a history of who
// changed them and why.
//
// A value is a node, /config/APP/KEY, so every client that can read and watch nodes can use it. A commit changes any
// number of keys in one transaction, which also writes
//
//	/config/APP                       the version: its number, author and comment
//	/config/APP/.history/N            the same for the history, and the keys that were written directly
//	/config/APP/.history/N/values     all values of this version
//
// and deletes the oldest versions above the limits: 100 versions, 4 MiB of values, or a quota. Each
// version has all values, not only the changed ones. A version can therefore be read, compared and
// restored by itself, and deleting old versions is cheap. The history is below the application's
// node, which has three advantages. A watch of /config/APP and its children gets each commit as one
// transaction, without the nodes of the history. A quota of the application includes the history,
// and the space of deleted versions is free for the new one. And deleting the application also
// deletes its history.
//
// Guarantees: the commits of an application are serialized. A reader sees a commit completely or not at all. A commit
// that names the version on which it is based fails if there was another commit in the meantime. A rollback is a
// commit.
//
// Limitations: clients can change the nodes without a commit. Readers and watches see such a direct write at once, and the
// next version includes it, but it has no version and no author: see Change.Exact and Inherited. New keys
// and versions get the ACL of the application's node. To read its digest entries, a client that commits needs the
// permission to administer the node. It must also be able to read all values.
package appconfig

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/coord-kv/coord/internal/protocol/opjson"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Dir is the directory of all configurations.
const Dir = recipenode.ConfigDir

// Limits of one application.
const (
	MaxKeys     = 1000
	MaxBytes    = 256 << 10 // total size of all keys and values
	KeptCount   = 100       // number of stored versions
	KeptBytes   = 4 << 20   // size of the values of all stored versions
	maxEncoded  = 1 << 20   // encoded size of the values of one version, which must fit into a node
	maxNote     = 512       // maximum size of an author or comment in bytes
	historyName = recipenode.Versions
	valuesName  = "values"
)

// Settings gives access to the configurations. It can be used by several goroutines.
type Settings struct{ conn recipe.Conn }

// New returns the configurations. It needs no session.
func New(c recipe.Conn) *Settings { return &Settings{c} }

// Version describes a version of a configuration.
type Version struct {
	Number     int64 // from 1; 0 without any commit
	Author     string
	Comment    string
	Set        int     // number of keys that it has set
	Deleted    int     // number of keys that it has deleted
	RolledBack int64   // version that it has restored; 0 if it isn't a rollback
	At         op.Time // by the leader's wall clock
	Written    op.Zxid // zxid of the commit; 0 if the configuration doesn't exist
}

// Config is a configuration in one version.
type Config struct {
	Version
	Values map[string]string
	Zxid   op.Zxid // of the state that was read
	Node   op.Stat // the application's node; zero for an older version or if there is no node

	LeftOut []string // the keys whose nodes aren't values, because they aren't UTF-8 or have children

	changed   op.Zxid   // of the last commit, or of a later write to the nodes
	hidden    string    // name of a child that the caller may not read; empty if there is none
	inherited Inherited // only from At
}

// Tag returns the stat whose ETag stands for these values, and can be used in Change.If. It is that of the application's node,
// except after a change without a commit.
func (c *Config) Tag() *op.Stat {
	s := c.Node
	s.Mzxid = max(s.Mzxid, c.changed)
	return &s
}

// record is the encoded form of a Version. The time is that of the node. Undo and import know a
// configuration by these fields, so isVersion in package treefile must have each of them.
type record struct {
	Version    int64  `json:"version"`
	Author     string `json:"author,omitempty"`
	Comment    string `json:"comment,omitempty"`
	Set        int    `json:"set,omitempty"`
	Deleted    int    `json:"deleted,omitempty"`
	RolledBack int64  `json:"rolled_back_to,omitempty"`
	Bytes      int64  `json:"bytes"` // encoded size of the values
}

// parseRecord decodes a record. For data that isn't from a commit, the version has number 0.
func parseRecord(data []byte, at op.Time, written op.Zxid) (Version, int64) {
	var r record
	if json.Unmarshal(data, &r) != nil || r.Version < 1 {
		return Version{Written: written}, 0
	}
	return Version{r.Version, r.Author, r.Comment, r.Set, r.Deleted, r.RolledBack, at, written}, r.Bytes
}

// versionOf returns the version in the data of an application's node.
func versionOf(data []byte, s *op.Stat) Version {
	v, _ := parseRecord(data, s.Mtime, s.Mzxid)
	return v
}

func marshal(v any) []byte { return bytes.TrimRight(opjson.Marshal(v), "\n") }

// CheckApp returns a bad_path error unless app is one path segment of up to 255 bytes that doesn't begin with a dot.
func CheckApp(app string) error { return checkName(app) }

// CheckKey checks a key by the same rules as CheckApp.
func CheckKey(key string) error { return checkName(key) }

func checkName(name string) error {
	if err := recipe.CheckName(name); err != nil {
		return err
	}
	if name[0] == '.' {
		return op.Errorf(op.BadPath, "%.64q isn't a valid key: names that begin with a dot are reserved", name)
	}
	return nil
}

// Filter matches all changes of an application's configuration, but not those of its history.
func Filter(app string) watch.Filter {
	return watch.Filter{Path: op.Join(Dir, app), Scope: watch.Children}
}

// Get reads the current configuration. If it doesn't exist, the result is empty and has version 0. Nodes that have
// children or whose data isn't text don't count as values.
func (s *Settings) Get(ctx context.Context, app string, o op.ReadOptions) (Config, error) {
	if err := CheckApp(app); err != nil {
		return Config{}, err
	}
	all, err := s.read(ctx, op.Join(Dir, app), o)
	if err != nil {
		return Config{}, err
	}
	return all.Config, nil
}

// current is a configuration with information about its nodes.
type current struct {
	Config
	keys map[string]op.Cond // conditions that the values haven't changed
	has  bool               // the history exists
}

// read reads a configuration from one state. If there are so many other nodes that it doesn't fit into a response, the
// error is too_large.
func (s *Settings) read(ctx context.Context, dir string, o op.ReadOptions) (*current, error) {
	res, err := s.conn.Read(ctx, &op.Subtree{Path: dir, Depth: 1}, o)
	if e, ok := errors.AsType[*op.Error](err); ok && e.Code == op.NoNode {
		return currentOf(nil, e.Zxid), nil
	}
	switch {
	case err != nil:
		return nil, err
	case res.More:
		return nil, &op.Error{Code: op.TooLarge, Path: dir, Detail: "the values don't fit into one response"}
	}
	return currentOf(res.Nodes, res.Zxid), nil
}

// currentOf returns the configuration in an application's node and its children. There are no nodes if it doesn't exist.
func currentOf(nodes []op.Node, at op.Zxid) *current {
	c := &current{keys: make(map[string]op.Cond, len(nodes))}
	c.Values, c.Zxid = make(map[string]string, len(nodes)), at
	if len(nodes) == 0 {
		return c
	}
	c.Node = nodes[0].Stat
	c.Version = versionOf(nodes[0].Data, &c.Node)
	c.changed = c.Node.Pzxid
	for _, n := range nodes[1:] {
		c.add(&n)
	}
	slices.Sort(c.LeftOut)
	return c
}

func (c *current) add(n *op.Node) {
	name := op.Base(n.Path)
	if name[0] != '.' {
		c.changed = max(c.changed, n.Stat.Mzxid, n.Stat.Pzxid)
	}
	switch {
	case name == historyName:
		c.has = true
	case name[0] == '.':
	case n.Stat.Czxid == 0:
		c.hidden = name
	case n.Stat.NumChildren == 0 && utf8.Valid(n.Data):
		c.Values[name] = string(n.Data)
		c.keys[name] = op.Cond{Version: n.Stat.Version, Mzxid: n.Stat.Mzxid}
	default:
		c.LeftOut = append(c.LeftOut, name)
	}
}

// Apps lists the applications that have a configuration, sorted by name.
func (s *Settings) Apps(ctx context.Context, o op.ReadOptions) ([]string, error) {
	all := []string{}
	for after := ""; ; {
		res, err := s.conn.Read(ctx, &op.Children{Path: Dir, After: after}, o)
		if l, ok := s.conn.(recipe.Lister); ok && errors.Is(err, &op.Error{Code: op.Denied}) {
			all, _, err = l.ReadableNames(ctx, Dir, "") // configurations have one page
			return all, err
		}
		if errors.Is(err, &op.Error{Code: op.NoNode}) {
			return all, nil
		}
		if err != nil {
			return nil, err
		}
		for _, n := range res.Nodes {
			all = append(all, op.Base(n.Path))
		}
		if !res.More {
			return s.WithoutKafka(ctx, all, op.ReadOptions{Level: op.Eventual, MinZxid: res.Zxid})
		}
		after = all[len(all)-1]
		o = op.ReadOptions{Level: op.Eventual, MinZxid: res.Zxid}
	}
}

// kafkaNames are the children that Kafka creates in Dir if it has no chroot. It always has the first one.
var kafkaNames = []string{"changes", "brokers", "clients", "ips", "topics", "users"}

// WithoutKafka removes Kafka's nodes from the children of Dir. An application with such a name stays once it has a version.
func (s *Settings) WithoutKafka(ctx context.Context, names []string, o op.ReadOptions) (_ []string, err error) {
	if !slices.Contains(names, kafkaNames[0]) {
		return names, nil
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		if err != nil || !slices.Contains(kafkaNames, name) {
			return false
		}
		var res *op.Result
		res, err = s.conn.Read(ctx, &op.Exists{Path: op.Join(op.Join(Dir, name), historyName)}, o)
		if errors.Is(err, &op.Error{Code: op.Denied}) {
			err = nil
			return false
		}
		return err == nil && res.Stat == nil
	})
	return names, err
}

// History lists the stored versions, latest first.
func (s *Settings) History(ctx context.Context, app string, o op.ReadOptions) ([]Version, error) {
	if err := CheckApp(app); err != nil {
		return nil, err
	}
	kept, err := s.kept(ctx, op.Join(Dir, app), o)
	list := make([]Version, 0, len(kept))
	for _, k := range slices.Backward(kept) {
		list = append(list, k.Version)
	}
	return list, err
}

// keptVersion is a stored version.
type keptVersion struct {
	Version
	path        string
	bytes       int64 // of the values
	recordBytes int64
}

// kept lists the stored versions, oldest first. All records fit into one response.
func (s *Settings) kept(ctx context.Context, dir string, o op.ReadOptions) ([]keptVersion, error) {
	res, err := s.conn.Read(ctx, &op.Children{Path: historyOf(dir), WithData: true, WithStat: true}, o)
	if errors.Is(err, &op.Error{Code: op.NoNode}) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var list []keptVersion
	for _, n := range res.Nodes {
		if v, bytes := parseRecord(n.Data, n.Stat.Ctime, n.Stat.Czxid); v.Number > 0 {
			list = append(list, keptVersion{v, n.Path, bytes, int64(len(n.Data))})
		}
	}
	return list, nil
}

func historyOf(dir string) string { return op.Join(dir, historyName) }

// versionPath returns the path of a stored version. The number has ten digits, so that names sort in order.
func versionPath(dir string, number int64) string {
	return op.Join(historyOf(dir), fmt.Sprintf("%010d", number))
}

// At reads the configuration of a version. The error is no_node if the version isn't stored.
func (s *Settings) At(ctx context.Context, app string, number int64, o op.ReadOptions) (Config, error) {
	if err := CheckApp(app); err != nil {
		return Config{}, err
	}
	path := versionPath(op.Join(Dir, app), number)
	res, err := s.conn.Read(ctx, &op.Subtree{Path: path}, o)
	if err != nil {
		return Config{}, s.noVersion(ctx, err, app, number)
	}
	v, _ := parseRecord(res.Nodes[0].Data, res.Nodes[0].Stat.Ctime, res.Nodes[0].Stat.Czxid)
	c := Config{Version: v, Values: map[string]string{}, Zxid: res.Zxid}
	if json.Unmarshal(res.Nodes[0].Data, &c.inherited) != nil {
		c.inherited.Unnamed = true
	}
	for _, n := range res.Nodes[1:] {
		if op.Base(n.Path) == valuesName && json.Unmarshal(n.Data, &c.Values) == nil && c.Values != nil {
			return c, nil
		}
	}
	return Config{}, s.noVersion(ctx, &op.Error{Code: op.NoNode, Outcome: op.Decided, Path: path}, app, number)
}

// noVersion adds the cause to a no_node error. The application's node has the newest number.
func (s *Settings) noVersion(ctx context.Context, err error, app string, number int64) error {
	e, ok := errors.AsType[*op.Error](err)
	if !ok || e.Code != op.NoNode {
		return err
	}

	out := *e
	if number < 1 {
		out.Detail = fmt.Sprintf("%s has no version %d; versions begin at 1", app, number)
		return &out
	}

	var newest int64
	o := op.ReadOptions{Level: op.Eventual, MinZxid: e.Zxid}
	res, err := s.conn.Read(ctx, &op.Get{Path: op.Join(Dir, app)}, o)
	if err == nil {
		newest = versionOf(res.Data, res.Stat).Number
	}

	switch {
	case err != nil && !errors.Is(err, &op.Error{Code: op.NoNode}):
		out.Detail = fmt.Sprintf("version %d of %s isn't stored", number, app)
	case newest == 0:
		out.Detail = app + " has no versions"
	case number > newest:
		out.Detail = fmt.Sprintf("%s has no version %d; the newest is %d", app, number, newest)
	default:
		out.Detail = fmt.Sprintf("version %d of %s is no longer stored", number, app)
	}
	return &out
}

// Difference is a key whose values differ between two configurations. nil means that there is no value.
type Difference struct {
	Key      string
	From, To *string
}

// Diff returns the differences between two configurations, sorted by key.
func Diff(from, to Config) []Difference {
	var list []Difference
	for key, v := range from.Values {
		if w, ok := to.Values[key]; !ok {
			list = append(list, Difference{key, &v, nil})
		} else if v != w {
			list = append(list, Difference{key, &v, &w})
		}
	}
	for key, w := range to.Values {
		if _, ok := from.Values[key]; !ok {
			list = append(list, Difference{key, nil, &w})
		}
	}
	slices.SortFunc(list, func(a, b Difference) int { return strings.Compare(a.Key, b.Key) })
	return list
}
