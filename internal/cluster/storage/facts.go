package storage

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
)

// The keys of the manifest. The description of a history chunk is separate from its data, so that a start needn't read
// the data.
const (
	identityKey     = "identity"
	bootKey         = "boot"
	skippedKey      = "skipped" // boot numbers that RandomBoot has skipped
	peersKey        = "peers"
	checkpointKey   = "checkpoint"
	truncatedKey    = "torn"
	journalKey      = "journal" // its size limit; directories from before release 0.12 lack the key
	chunkPrefix     = "chunk/"
	chunkInfoPrefix = "history/"
)

// manifestVersion is the format of the manifest's values. The code writes this version and can't read newer ones.
const manifestVersion = 1

// Identity says to which member a directory belongs.
type Identity struct {
	MemberID  uint64 // 0 if the directory doesn't belong to a member yet
	Name      string
	ClusterID uint64        // 0 if the member has no cluster and no log yet
	ConfState *pb.ConfState // the configuration at the start of the log
}

func (i *Identity) encode() []byte {
	b := binary.LittleEndian.AppendUint32(nil, manifestVersion)
	b = binary.LittleEndian.AppendUint64(b, i.MemberID)
	b = binary.LittleEndian.AppendUint64(b, i.ClusterID)
	b = appendBytes(b, []byte(i.Name))
	return appendConf(b, i.ConfState)
}

// parseIdentity also returns the version. If that is too new, the identity is empty.
func parseIdentity(b []byte) (i Identity, version uint32, err error) {
	d := decoder{b: b}
	version = d.u32()
	if version > manifestVersion {
		return i, version, nil
	}
	i = Identity{MemberID: d.u64(), ClusterID: d.u64(), Name: string(d.bytes()), ConfState: d.conf()}
	return i, version, d.done()
}

// Peer is what a member stores about another one. If that member comes back with an older disk, the values reveal it.
type Peer struct {
	Name  string // from the first start of the cluster
	Boot  uint64 // highest boot number
	Acked uint64 // highest index that it has acknowledged
}

func encodePeers(peers map[uint64]Peer) []byte {
	b := binary.AppendUvarint(nil, uint64(len(peers)))
	for _, id := range slices.Sorted(maps.Keys(peers)) {
		b = binary.LittleEndian.AppendUint64(b, id)
		b = binary.AppendUvarint(b, peers[id].Boot)
		b = binary.AppendUvarint(b, peers[id].Acked)
		b = appendBytes(b, []byte(peers[id].Name))
	}
	return b
}

func parsePeers(b []byte) (map[uint64]Peer, error) {
	d := decoder{b: b}
	peers := make(map[uint64]Peer)
	for n := d.uvarint(); n > 0 && !d.bad; n-- {
		id := d.u64()
		peers[id] = Peer{Boot: d.uvarint(), Acked: d.uvarint(), Name: string(d.bytes())}
	}
	return peers, d.done()
}

func encodeNumber(n uint64) []byte { return binary.LittleEndian.AppendUint64(nil, n) }

func parseNumber(b []byte) (uint64, error) {
	d := decoder{b: b}
	n := d.u64()
	return n, d.done()
}

func encodeCheckpoint(i *Info) []byte { return i.Append(appendBytes(nil, []byte(i.File))) }

func parseCheckpoint(b []byte) (*Info, error) {
	d := decoder{b: b}
	file := string(d.bytes())
	i := d.info()
	i.File = file
	if !checkpointName().MatchString(file) {
		d.fail()
	}
	return i, d.done()
}

// Chunk is a part of the event history.
type Chunk struct {
	ChunkInfo
	Data []byte // for the caller
}

// ChunkInfo describes a chunk without its data.
type ChunkInfo struct {
	Seq         uint64 // number of the chunk
	First, Last uint64 // zxids of the first and last event
	Size        int    // of the data in bytes
	Events      int    // number of events
}

// ChunkChange adds and deletes chunks in one step.
type ChunkChange struct {
	Add    []Chunk
	Staged []ChunkInfo // their data is already stored by Stage; they now become part of the history
	Drop   []uint64    // numbers of the chunks to delete
}

func chunkKey(seq uint64) string     { return fmt.Sprintf("%s%016x", chunkPrefix, seq) }
func chunkInfoKey(seq uint64) string { return fmt.Sprintf("%s%016x", chunkInfoPrefix, seq) }

// chunkNumber returns the number in a key made by chunkKey or chunkInfoKey, or 0 if there is none.
func chunkNumber(key, prefix string) (seq uint64) {
	if _, err := fmt.Sscanf(key[len(prefix):], "%016x", &seq); err != nil {
		return 0
	}
	return seq
}

func (c ChunkInfo) encode() []byte {
	var b []byte
	for _, v := range []uint64{c.Seq, c.First, c.Last, uint64(c.Size), uint64(c.Events)} {
		b = binary.AppendUvarint(b, v)
	}
	return b
}

func parseChunkInfo(b []byte) (ChunkInfo, error) {
	d := decoder{b: b}
	c := ChunkInfo{Seq: d.uvarint(), First: d.uvarint(), Last: d.uvarint(), Size: int(d.uvarint()), Events: int(d.uvarint())}
	return c, d.done()
}

// put adds the changes to set and returns the keys to delete.
func (c ChunkChange) put(set map[string][]byte) (drop []string) {
	for _, chunk := range c.Add {
		chunk.Size = len(chunk.Data)
		set[chunkInfoKey(chunk.Seq)] = chunk.ChunkInfo.encode()
		set[chunkKey(chunk.Seq)] = chunk.Data
	}
	for _, info := range c.Staged {
		set[chunkInfoKey(info.Seq)] = info.encode()
	}
	for _, seq := range c.Drop {
		drop = append(drop, chunkInfoKey(seq), chunkKey(seq))
	}
	return drop
}

// Bytes returns the size of the data that the change adds.
func (c ChunkChange) Bytes() (n int64) {
	for _, chunk := range c.Add {
		n += int64(len(chunk.Data))
	}
	return n
}
