// Package userfile reads files written by users, as they are saved by editors, by other programs and on Windows.
//
// Guarantees: the result is what the author of the file sees in it, or an [Error] with the line and the cause. This
// includes files with byte-order marks, UTF-16 and Windows line ends. Package datafile parses such texts, and has the tests of
// both. This package imports only the standard library, because the Go client links it.
//
// Limitations: text in a legacy code page is rejected; the package doesn't guess the encoding. Don't use it for data
// that must be stored unchanged.
package userfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Error describes a problem in a file.
type Error struct {
	Line int // from 1, or 0 for the whole file
	What string
}

// Error returns a message with the line, but without the file name.
func (e *Error) Error() string {
	if e.Line == 0 {
		return e.What
	}
	return fmt.Sprintf("line %d: %s", e.Line, e.What)
}

func errorAt(line int, format string, args ...any) error {
	return &Error{line, fmt.Sprintf(format, args...)}
}

// Text returns a text file as UTF-8, without byte-order marks and with \n as line ends.
func Text(raw []byte) (string, error) {
	text, err := decode(raw)
	if err != nil {
		return "", err
	}
	if at := strings.IndexByte(text, 0); at >= 0 {
		return "", errorAt(LineAt(text, at), "there is a zero byte; is it a text file?")
	}
	if strings.Contains(text, "\r") {
		text = strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
	}
	if strings.Contains(text, mark) { // also if files with marks were joined
		text = strings.ReplaceAll(strings.TrimPrefix(text, mark), "\n"+mark, "\n")
	}
	return text, nil
}

// mark is the byte-order mark in UTF-8.
const mark = "\ufeff"

func decode(raw []byte) (string, error) {
	switch {
	case bytes.HasPrefix(raw, []byte{0xff, 0xfe, 0, 0}), bytes.HasPrefix(raw, []byte{0, 0, 0xfe, 0xff}):
		return "", errorAt(1, "it is UTF-32; save it as UTF-8")
	case bytes.HasPrefix(raw, []byte{0xff, 0xfe}):
		return fromUTF16(raw, binary.LittleEndian)
	case bytes.HasPrefix(raw, []byte{0xfe, 0xff}):
		return fromUTF16(raw, binary.BigEndian)
	case len(raw) >= 2 && raw[0] != 0 && raw[1] == 0: // without a mark: the first character of such files is ASCII
		return fromUTF16(raw, binary.LittleEndian)
	case len(raw) >= 2 && raw[0] == 0 && raw[1] != 0:
		return fromUTF16(raw, binary.BigEndian)
	}
	text := string(raw)
	if !utf8.ValidString(text) {
		at := 0
		for r, n := rune(0), 0; ; at += n {
			r, n = utf8.DecodeRuneInString(text[at:])
			if r == utf8.RuneError && n <= 1 {
				break
			}
		}
		return "", errorAt(LineAt(text, at), "it is not UTF-8 (byte 0x%02X); save the file as UTF-8", text[at])
	}
	return text, nil
}

func fromUTF16(raw []byte, order binary.ByteOrder) (string, error) {
	var b strings.Builder
	line := 1
	for at := 0; at < len(raw); at += 2 {
		r := rune(utf8.RuneError)
		if at+1 < len(raw) {
			r = rune(order.Uint16(raw[at:]))
			if utf16.IsSurrogate(r) && at+3 < len(raw) {
				r = utf16.DecodeRune(r, rune(order.Uint16(raw[at+2:])))
				at += 2
			}
		}
		if r == utf8.RuneError || utf16.IsSurrogate(r) {
			return "", errorAt(line, "it is damaged UTF-16; save the file as UTF-8")
		}
		if r == '\n' {
			line++
		}
		b.WriteRune(r)
	}
	return b.String(), nil
}

// LineAt returns the line of a position in a text with any line ends.
func LineAt(text string, at int) int {
	before := text[:at]
	if !strings.Contains(before, "\n") {
		return 1 + strings.Count(before, "\r")
	}
	return 1 + strings.Count(before, "\n")
}
