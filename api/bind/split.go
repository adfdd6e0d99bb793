package bind

import (
	"bytes"
	"iter"
)

// split yields the elements of a JSON array, or the names and values of an object in turn, without copying them. raw must be
// valid, and have no space around it. json.Decoder could do this too, but it takes many times as long (BenchmarkSplit): it checks
// the text again, and builds an error at the end of each value.
func split(raw []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		depth, start := 0, 1
		for i := start; i < len(raw); i++ {
			switch c := raw[i]; {
			case c == '"':
				i = closingQuote(raw, i)
			case c == '{' || c == '[':
				depth++
			case depth > 0 && (c == '}' || c == ']'):
				depth--
			case depth == 0 && (c == ',' || c == ':' || c == '}' || c == ']'):
				if part := bytes.TrimSpace(raw[start:i]); len(part) > 0 && !yield(part) {
					return
				}
				start = i + 1
			}
		}
	}
}

// closingQuote returns the index of the quote that ends the string at text[open], or at least len(text) if there is none.
func closingQuote(text []byte, open int) int {
	i := open + 1
	for ; i < len(text) && text[i] != '"'; i++ {
		if text[i] == '\\' {
			i++
		}
	}
	return i
}
