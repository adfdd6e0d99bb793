package jute

import (
	"hash/crc32"
	"unicode"
	"unicode/utf8"
)

// Digests is ZooKeeper's digest of a tree: the sum of a CRC-32 for each node, over path, data and stat. ZooKeeper encodes the path
// in the default charset of its JVM, which is ASCII before Java 18 if no locale is set. So three sums count.
type Digests [3]uint64

// StoredStat is a stat as ZooKeeper stores it.
type StoredStat struct {
	Czxid, Mzxid, Pzxid, Ctime, Mtime int64
	Version, Creates, Aversion        int32
	Owner                             int64
}

// The owners that mark other nodes than ephemeral ones.
const (
	ContainerOwner = -1 << 63
	TTLOwner       = -1 << 56 // plus the TTL in milliseconds
)

// Add adds a node if sign is 1, and takes it out if sign is -1. The path of the root is empty. The nodes below /zookeeper don't count.
func (d *Digests) Add(sign int64, path, data []byte, s StoredStat) {
	const builtIn = "/zookeeper/"
	if len(path) >= len(builtIn) && string(path[:len(builtIn)]) == builtIn {
		return
	}
	stat := make([]byte, 0, 60)
	for _, v := range [...]int64{s.Czxid, s.Mzxid, s.Pzxid, s.Ctime, s.Mtime} {
		stat = AppendLong(stat, v)
	}
	stat = AppendLong(AppendInt(AppendInt(AppendInt(stat, s.Version), s.Creates), s.Aversion), s.Owner)
	var sum uint32
	for i, highest := range [...]rune{unicode.MaxRune, unicode.MaxLatin1, unicode.MaxASCII} {
		if i == 0 || utf8.RuneCount(path) < len(path) {
			sum = crc32.Update(crc32.Update(crc32.ChecksumIEEE(encode(path, highest)), crc32.IEEETable, data), crc32.IEEETable, stat)
		}
		d[i] += uint64(sign * int64(sum))
	}
}

// Match reports whether one of the sums is this digest.
func (d *Digests) Match(digest uint64) bool {
	return digest == d[0] || digest == d[1] || digest == d[2]
}

// encode converts UTF-8 as Java does to a charset with the characters up to highest.
func encode(text []byte, highest rune) (b []byte) {
	if highest == unicode.MaxRune {
		return text
	}
	for _, r := range string(text) {
		if r > highest {
			r = '?'
		}
		b = append(b, byte(r))
	}
	return b
}
