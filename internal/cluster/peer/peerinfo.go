package peer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
)

// Member is an entry in a list of members.
type Member struct {
	Name string // unique in the list
	ID   uint64 // 0 while unknown
	Addr string // host:port for other members
}

// PeerInfo describes a member during a first start, or in an introduction.
type PeerInfo struct {
	Name    string
	Member  uint64
	Fresh   bool     // the member has never voted: its directory has an id but no configuration
	Cluster uint64   // 0 if Fresh
	Members []Member // the configured list with the ids learned so far; for a started member, itself or all that it knows
	Voters  []uint64 // the initial voters of the cluster; empty if Fresh
}

func (in PeerInfo) validate() error {
	switch {
	case in.Name == "" || in.Member == 0 || len(in.Members) == 0:
		return errors.New("peer: a member without a name, an id or a member list")
	case in.Fresh && (in.Cluster != 0 || len(in.Voters) > 0):
		return errors.New("peer: a fresh member with a cluster")
	case !in.Fresh && (in.Cluster == 0 || len(in.Voters) == 0):
		return errors.New("peer: a started member without a cluster or its voters")
	case len(in.Name) > maxName || len(in.Members) > maxMembers || len(in.Voters) > maxMembers:
		return fmt.Errorf("peer: a member with a name above %d bytes or more than %d members", maxName, maxMembers)
	}
	return validateMembers(in.Members)
}

func validateMembers(members []Member) error {
	seen := make(map[string]bool, len(members))
	for _, m := range members {
		switch {
		case m.Name == "" || len(m.Name) > maxName || len(m.Addr) > maxAddr:
			return fmt.Errorf("peer: member list with a name of %d and an address of %d bytes", len(m.Name), len(m.Addr))
		case seen[m.Name]:
			return fmt.Errorf("peer: member list with two members named %q", m.Name)
		}
		seen[m.Name] = true
	}
	return nil
}

func (in PeerInfo) encode() []byte {
	b := appendString(nil, in.Name)
	b = binary.BigEndian.AppendUint64(b, in.Member)
	b = append(b, boolByte(in.Fresh))
	b = binary.BigEndian.AppendUint64(b, in.Cluster)
	b = append(b, byte(len(in.Members)))
	for _, m := range in.Members {
		b = appendString(b, m.Name)
		b = binary.BigEndian.AppendUint64(b, m.ID)
		b = appendString(b, m.Addr)
	}
	b = append(b, byte(len(in.Voters)))
	for _, id := range in.Voters {
		b = binary.BigEndian.AppendUint64(b, id)
	}
	return b
}

func decodePeerInfo(b []byte) (PeerInfo, error) {
	d := decoder{rest: b}
	in := PeerInfo{Name: d.string(maxName), Member: d.uint64(), Fresh: d.bool(), Cluster: d.uint64()}
	for range d.count(maxMembers, 2+8+2) {
		in.Members = append(in.Members, Member{Name: d.string(maxName), ID: d.uint64(), Addr: d.string(maxAddr)})
	}
	for range d.count(maxMembers, 8) {
		in.Voters = append(in.Voters, d.uint64())
	}
	if err := d.end(); err != nil {
		return PeerInfo{}, fmt.Errorf("peer: malformed description of a member: %w", err)
	}
	return in, in.validate()
}

func boolByte(b bool) byte {
	if b {
		return 1
	}
	return 0
}

// Meet sends mine to the member at addr and returns the response. It takes up to 5 s.
func Meet(ctx context.Context, dial Dial, addr string, mine PeerInfo) (PeerInfo, error) {
	if err := mine.validate(); err != nil {
		return PeerInfo{}, err
	}
	body, err := ask(ctx, dial, addr, openMeet, mine.encode())
	if err != nil {
		return PeerInfo{}, err
	}
	return decodePeerInfo(body)
}

// Meet introduces this member to one that needn't be a peer, and returns the response.
func (n *Network) Meet(ctx context.Context, other Member) (PeerInfo, error) {
	return Meet(ctx, n.cfg.TLS.dialer(n.cfg.Dial, other.Name), other.Addr, n.cfg.Introduction())
}

// ask sends one opening on a new connection, and returns the body of the response, which has the same type.
func ask(ctx context.Context, dial Dial, addr string, kind uint8, question []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, meetTimeout)
	defer cancel()
	conn, err := dial(ctx, addr)
	if err != nil {
		return nil, fmt.Errorf("couldn't dial %s: %w", addr, err)
	}
	defer conn.Close()
	defer closeOn(ctx, conn)()
	deadline, _ := ctx.Deadline()
	if err := conn.SetDeadline(deadline); err != nil {
		return nil, err
	}
	if err := send(conn, kind, question); err != nil {
		return nil, fmt.Errorf("couldn't contact the member at %s: %w", addr, err)
	}
	body, err := expect(conn, kind)
	if err != nil {
		return nil, fmt.Errorf("couldn't get a response from %s: %w", addr, err)
	}
	return body, nil
}
