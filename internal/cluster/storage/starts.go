package storage

import (
	"encoding/binary"
	"time"
)

// startsKey has times in seconds since 1970.
const startsKey = "starts"

// StartTimes returns what SetStartTimes has stored, in whole seconds.
func (s *Store) StartTimes() (times []time.Time, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b, err := s.values.get(startsKey)
	for ; len(b) >= 8; b = b[8:] {
		times = append(times, time.Unix(int64(binary.LittleEndian.Uint64(b)), 0))
	}
	return times, err
}

// SetStartTimes stores the times at which the member has recently started.
func (s *Store) SetStartTimes(times []time.Time) error {
	var b []byte
	for _, at := range times {
		b = binary.LittleEndian.AppendUint64(b, uint64(at.Unix()))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.put(startsKey, b)
}
