package server

import (
	"bytes"
	"fmt"
	"sync"

	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/internal/zk/kerberos"
)

// maxKeytab is the limit of zk-keytab in bytes.
const maxKeytab = 4 << 20

// keytab has the last usable content of zk-keytab. It is safe for concurrent use.
type keytab struct {
	conditions *condition.List // may be nil

	mu   sync.Mutex
	raw  []byte
	keys *kerberos.Keys
}

// load reads the file. After an error, it returns the earlier keys too.
//
// Each login calls it. A signal would come too late: the KDC uses a new key at once, and a Java client gives up for good after one
// failure. It compares the content, because tools that copy a file can keep its time.
func (k *keytab) load(o *config.ZooKeeper) (*kerberos.Keys, error) {
	if o.Keytab == "" {
		return nil, nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	raw, err := userfile.Read(o.Keytab, maxKeytab)
	if err == nil && k.keys != nil && bytes.Equal(raw, k.raw) {
		return k.keys, nil
	}
	var keys *kerberos.Keys
	if err == nil {
		keys, err = kerberos.ParseKeys(raw, o.KerberosService)
	}
	if err != nil {
		return k.keys, &FileError{"zk-keytab", fmt.Errorf("couldn't use the keytab %s: %w", o.Keytab, err)}
	}
	k.raw, k.keys = raw, keys
	k.conditions.Clear(condition.KeytabOutdated, "")
	return keys, nil
}
