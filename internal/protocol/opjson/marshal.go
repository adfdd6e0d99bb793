package opjson

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// Marshal returns v as JSON and a newline. It panics if v can't be encoded, which depends on its type only.
func Marshal(v any) []byte {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		panic(fmt.Sprintf("couldn't encode %T: %v", v, err))
	}
	return b.Bytes()
}
