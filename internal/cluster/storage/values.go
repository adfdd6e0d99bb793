package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/iolock"
)

// values adds checksums to the values of a manifest. Each value begins with the CRC32C of its key and content. One more
// key has the number of all others and a sum of their checksums, so that a missing value is detected too. The methods
// may be called by any goroutine; commits run one at a time.
type values struct {
	m    Manifest
	name string // the file, for errors
	*faults
	measure func() (done func()) // is called at the start of each commit

	mu iolock.Mutex
	inventory
}

// inventory describes the values of a manifest. With it, a manifest can be written again, except for the data of the history.
type inventory struct {
	sums  map[string]uint32 // checksums of all values, by key
	hash  uint64            // sum of the hashes of sums, which doesn't depend on their order
	small map[string][]byte // all values but the data of chunks, with their checksums
}

func newInventory() inventory {
	return inventory{sums: map[string]uint32{}, small: map[string][]byte{}}
}

const totalKey = "total"

// openValues reads the checksums of all values and verifies the total. The values are verified when they are read.
func openValues(m Manifest, dir string, l *faults) (*values, error) {
	v := &values{m: m, name: path.Join(dir, manifestName), faults: l, inventory: newInventory(), measure: func() func() { return func() {} }}
	var total []byte
	err := m.Scan("", func(key string, value []byte) error {
		if len(value) < crc32.Size {
			return v.corrupt(key, "is cut short")
		}
		if key == totalKey {
			total = append(total, value...)
		} else {
			v.note(key, value)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if total == nil && len(v.sums) == 0 {
		return v, nil
	}
	if string(total) != string(frameValue(totalKey, v.total())) {
		return nil, v.corrupt(totalKey, fmt.Sprintf("doesn't fit the %d others", len(v.sums)))
	}
	return v, nil
}

func (v *values) corrupt(key, reason string) error {
	return &CorruptError{v.name, -1, fmt.Sprintf("the value %q %s", key, reason)}
}

// note takes a value with its checksum.
func (v *inventory) note(key string, framed []byte) {
	v.forget(key)
	if !strings.HasPrefix(key, chunkPrefix) {
		v.small[key] = bytes.Clone(framed)
	}
	crc := binary.LittleEndian.Uint32(framed)
	v.sums[key] = crc
	v.hash += hashOfSum(key, crc)
}

func (v *inventory) forget(key string) {
	if crc, ok := v.sums[key]; ok {
		delete(v.sums, key)
		delete(v.small, key)
		v.hash -= hashOfSum(key, crc)
	}
}

func hashOfSum(key string, crc uint32) uint64 {
	h := fnv.New64a()
	h.Write(binary.LittleEndian.AppendUint32([]byte(key), crc))
	return h.Sum64()
}

// total returns the number of keys and the sum of their hashes.
func (v *inventory) total() []byte { return encodeTotal(len(v.sums), v.hash) }

func encodeTotal(keys int, hash uint64) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, uint64(keys)), hash)
}

// store commits values that have their checksums, and the new total. After an error, the inventory is unchanged.
func (v *inventory) store(m Manifest, framed map[string][]byte, drop []string) error {
	keys, hash := len(v.sums), v.hash
	touched := slices.AppendSeq(slices.Clone(drop), maps.Keys(framed))
	slices.Sort(touched)
	for _, key := range slices.Compact(touched) {
		if crc, ok := v.sums[key]; ok {
			keys, hash = keys-1, hash-hashOfSum(key, crc)
		}
		if value, ok := framed[key]; ok {
			keys, hash = keys+1, hash+hashOfSum(key, binary.LittleEndian.Uint32(value))
		}
	}
	set := maps.Clone(framed)
	set[totalKey] = frameValue(totalKey, encodeTotal(keys, hash))
	if err := m.Commit(set, drop); err != nil {
		return err
	}
	for _, key := range drop {
		v.forget(key)
	}
	for key, value := range framed {
		v.note(key, value)
	}
	return nil
}

func frameValue(key string, value []byte) []byte {
	b := binary.LittleEndian.AppendUint32(make([]byte, 0, crc32.Size+len(value)), valueSum(key, value))
	return append(b, value...)
}

func valueSum(key string, value []byte) uint32 { return chain(chain(0, []byte(key)), value) }

// parseValue verifies a value and returns its content and checksum.
func parseValue(key string, framed []byte) (value []byte, sum uint32, err error) {
	if len(framed) < crc32.Size {
		return nil, 0, errMalformed
	}
	sum, value = binary.LittleEndian.Uint32(framed), framed[crc32.Size:]
	if valueSum(key, value) != sum {
		return nil, 0, errors.New("its checksum doesn't match")
	}
	return value, sum, nil
}

// get returns a verified value, or nil if there is none.
func (v *values) get(key string) ([]byte, error) {
	for {
		want, ok := v.sum(key)
		if !ok {
			return nil, nil
		}
		// Without mu, so a commit may come between sum and Get. A mismatch is damage only if the sum is still the same.
		framed, err := v.m.Get(key)
		if err != nil {
			return nil, v.damage(v.name, err)
		}
		value, sum, err := parseValue(key, framed)
		if err == nil && sum == want {
			return value, nil
		}
		if now, ok := v.sum(key); !ok || now != want {
			continue // a commit has changed it in the meantime
		}
		if err == nil {
			err = errors.New("it isn't the value that was written last")
		}
		return nil, v.damage(v.name, v.corrupt(key, "is damaged: "+err.Error()))
	}
}

func (v *values) sum(key string) (uint32, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	sum, ok := v.sums[key]
	return sum, ok
}

// keys returns the keys that begin with prefix, in order.
func (v *values) keys(prefix string) []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	var keys []string
	for key := range v.sums {
		if strings.HasPrefix(key, prefix) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// checkFileLocked returns an error if the manifest is damaged, as far as that shows without reading the values.
func (v *values) checkFileLocked() error {
	if err := v.damageOf(v.name); err != nil {
		return err
	}
	if err := v.m.Check(); err != nil {
		return v.damage(v.name, err)
	}
	return nil
}

// commit sets and deletes values in one step. It leaves a damaged file alone: bbolt would spread the damage.
func (v *values) commit(set map[string][]byte, drop []string) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if err := v.check(); err != nil {
		return err
	}
	if err := v.checkFileLocked(); err != nil {
		return err
	}
	framed := make(map[string][]byte, len(set))
	for key, value := range set {
		framed[key] = frameValue(key, value)
	}
	defer v.measure()()
	if err := v.store(v.m, framed, drop); err != nil {
		// bbolt may report an error although the commit took effect.
		err = fmt.Errorf("couldn't commit to %s: %w", v.name, err)
		_ = v.damage(v.name, fmt.Errorf("%w: %w", ErrDisk, err))
		return v.writeFailed(err)
	}
	return nil
}

// rebuildStep is the size of the chunks in one commit of rebuild.
const rebuildStep = 4 << 20

// rebuild replaces the manifest by a new one. That has the newest chunks, up to keep bytes or the first damaged one, and all other values.
func (v *values) rebuild(keep int64) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	next := newInventory()
	err := v.m.Replace(func(fresh Manifest) error {
		batch, batched := map[string][]byte{}, 0
		for _, key := range slices.Backward(slices.Sorted(maps.Keys(v.sums))) {
			if !strings.HasPrefix(key, chunkPrefix) {
				continue
			}
			framed, _ := v.m.Get(key) // an error leaves no value
			keep -= int64(len(framed))
			if _, sum, err := parseValue(key, framed); err != nil || sum != v.sums[key] || keep < 0 {
				break
			}
			batch[key], batched = framed, batched+len(framed)
			if batched >= rebuildStep {
				if err := next.store(fresh, batch, nil); err != nil {
					return err
				}
				batch, batched = map[string][]byte{}, 0
			}
		}
		for key, framed := range v.small {
			seq, describesChunk := strings.CutPrefix(key, chunkInfoPrefix)
			_, stored := next.sums[chunkPrefix+seq]
			if !describesChunk || stored || batch[chunkPrefix+seq] != nil {
				batch[key] = framed
			}
		}
		return next.store(fresh, batch, nil)
	})
	if err != nil {
		return err
	}
	v.inventory = next
	v.replaced(v.name)
	return nil
}
