package main

import (
	"bytes"
	"compress/gzip"
	"testing"
)

func TestValuesCannotBeCompressed(t *testing.T) {
	const n = 1000
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	for range n {
		value := newValue()
		if len(value) != valueBytes {
			t.Fatalf("a value has %d bytes, want %d", len(value), valueBytes)
		}
		w.Write(value)
	}
	if err := w.Close(); err != nil || packed.Len() < n*valueBytes {
		t.Errorf("%d values were compressed to %d bytes: %v", n, packed.Len(), err)
	}
}
