package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/fnv"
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
	*stickyError
	measure func() (done func()) // is called at the start of each commit

	mu   iolock.Mutex
	sums map[string]uint32 // checksums of all values, by key
	hash uint64            // sum of the hashes of sums, which doesn't depend on their order
}

const totalKey = "total"

// openValues reads the checksums of all values and verifies the total. The values are verified when they are read.
func openValues(m Manifest, dir string, l *stickyError) (*values, error) {
	v := &values{m: m, name: path.Join(dir, manifestName), stickyError: l, sums: make(map[string]uint32), measure: func() func() { return func() {} }}
	var total []byte
	err := m.Scan("", func(key string, value []byte) error {
		if len(value) < crc32.Size {
			return v.corrupt(key, "is cut short")
		}
		if key == totalKey {
			total = append(total, value...)
		} else {
			v.note(key, binary.LittleEndian.Uint32(value))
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

// note sets the checksum of a key.
func (v *values) note(key string, crc uint32) {
	v.forget(key)
	v.sums[key] = crc
	v.hash += hashOfSum(key, crc)
}

func (v *values) forget(key string) {
	if crc, ok := v.sums[key]; ok {
		delete(v.sums, key)
		v.hash -= hashOfSum(key, crc)
	}
}

func hashOfSum(key string, crc uint32) uint64 {
	h := fnv.New64a()
	h.Write(binary.LittleEndian.AppendUint32([]byte(key), crc))
	return h.Sum64()
}

// total returns the number of keys and the sum of their hashes.
func (v *values) total() []byte {
	b := binary.LittleEndian.AppendUint64(nil, uint64(len(v.sums)))
	return binary.LittleEndian.AppendUint64(b, v.hash)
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
			return nil, err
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
		return nil, v.corrupt(key, "is damaged: "+err.Error())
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

// commit sets and deletes values in one step. Every error is fatal, because bbolt may report one although the commit
// took effect.
func (v *values) commit(set map[string][]byte, drop []string) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if err := v.check(); err != nil {
		return err
	}
	framed := make(map[string][]byte, len(set)+1)
	// The sums change before the commit. They needn't be restored if it fails, because that is fatal.
	for _, key := range drop {
		v.forget(key)
	}
	for key, value := range set {
		framed[key] = frameValue(key, value)
		v.note(key, valueSum(key, value))
	}
	framed[totalKey] = frameValue(totalKey, v.total())
	defer v.measure()()
	if err := v.m.Commit(framed, drop); err != nil {
		return v.fatal(fmt.Errorf("couldn't commit to %s: %w", v.name, err))
	}
	return nil
}
