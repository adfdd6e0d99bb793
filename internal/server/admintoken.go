package server

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/op"
)

// adminToken returns the hash of the token in admin-token-file. Only a cluster without
// rules asks for it, so the file may be deleted afterwards.
func (s *server) adminToken() (op.Hash, error) {
	hash, err := readAdminToken(s.Options.AdminTokenFile)
	if err != nil {
		return hash, fmt.Errorf("admin-token-file: %w", err)
	}
	return hash, nil
}

func readAdminToken(file string) (op.Hash, error) {
	const limit = 4096
	var text string
	raw, err := userfile.Read(file, limit)
	if err == nil {
		text, err = userfile.Text(raw)
	}
	token := strings.TrimSpace(text)
	if err == nil && !spec.IsToken(token) {
		err = errors.New("it must contain only a token: " + spec.TokenForm)
	}
	if err != nil {
		return op.Hash{}, err
	}
	return sha256.Sum256([]byte(token)), nil
}

// checkClosed returns an error if the rules of a member with admin-token-file have been removed
// since its start.
func checkClosed(access *fsm.Access) error {
	if access == nil || access.HasRules() {
		return nil
	}
	return errors.New("the cluster has no rules, so admin-token-file will close it to all but the account admin at this member's next start; " +
		"set rules (see coord rules --help), or remove the option")
}
