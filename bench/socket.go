package main

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"

	"github.com/gorilla/websocket"
)

// socket sends and receives binary messages on an open WebSocket. The library would cost coord's client more than the whole
// client for ZooKeeper takes, and the clients share the cores with the servers.
type socket struct {
	net.Conn
	in            *bufio.Reader
	sent, message []byte
}

func (s *socket) write(kind byte, p []byte) error {
	const (
		final  = 0x80
		masked = 0x80
		mask   = 0x5555555555555555
	)
	b := append(s.sent[:0], final|kind)
	switch n := len(p); {
	case n < 126:
		b = append(b, masked|byte(n))
	case n < 1<<16:
		b = binary.BigEndian.AppendUint16(append(b, masked|126), uint16(n))
	default:
		b = binary.BigEndian.AppendUint64(append(b, masked|127), uint64(n))
	}
	for b = binary.BigEndian.AppendUint32(b, mask>>32); len(p) >= 8; p = p[8:] {
		b = binary.NativeEndian.AppendUint64(b, binary.NativeEndian.Uint64(p)^mask)
	}
	for _, c := range p {
		b = append(b, c^mask&0xff)
	}
	s.sent = b
	_, err := s.Write(b)
	return err
}

// read returns the next message, which is valid until the next call. coord sends no fragments.
func (s *socket) read() ([]byte, error) {
	for {
		head, err := s.take(2)
		if err != nil {
			return nil, err
		}
		kind, n := head[0]&0xf, int(head[1])
		if n >= 126 {
			if head, err = s.take(2 + 6*(n-126)); err != nil {
				return nil, err
			}
			n = 0
			for _, c := range head {
				n = n<<8 | int(c)
			}
		}
		p, err := s.take(n)
		switch {
		case err != nil || kind == websocket.BinaryMessage:
			return p, err
		case kind != websocket.PingMessage:
			return nil, fmt.Errorf("a WebSocket frame of kind %d: %q", kind, p)
		}
		if err := s.write(websocket.PongMessage, p); err != nil {
			return nil, err
		}
	}
}

func (s *socket) take(n int) ([]byte, error) {
	s.message = slices.Grow(s.message[:0], n)[:n]
	_, err := io.ReadFull(s.in, s.message)
	return s.message, err
}
