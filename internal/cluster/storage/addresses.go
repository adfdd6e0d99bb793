package storage

import "strings"

// addressesKey has one entry on each line.
const addressesKey = "addresses"

// Addresses returns what SetAddresses has stored.
func (s *Store) Addresses() ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b, err := s.values.get(addressesKey)
	if len(b) == 0 {
		return nil, err
	}
	return strings.Split(string(b), "\n"), nil
}

// SetAddresses stores the addresses of members with which this one has started.
func (s *Store) SetAddresses(entries []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.put(addressesKey, []byte(strings.Join(entries, "\n")))
}
