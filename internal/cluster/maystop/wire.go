package maystop

import "github.com/coord-kv/coord/op/wire"

// Append encodes the notice.
func (n Notice) Append(b []byte) []byte {
	b = wire.Uint(b, uint64(n.Permit))
	b = wire.Uint(b, uint64(n.Wish))
	return wire.Bool(b, n.Learner)
}

// DecodeNotice is the inverse of Notice.Append.
func DecodeNotice(r *wire.Reader) Notice {
	return Notice{Permit: upTo(r, Stopping), Wish: upTo(r, Leave), Learner: r.Bool()}
}

// Append encodes the report.
func (r *Report) Append(b []byte) []byte {
	b = r.Notice.Append(b)
	b = wire.Bool(b, r.Ready)
	b = wire.String(b, r.Reason)
	b = wire.Bool(b, r.Intact)
	b = wire.Bool(b, r.Changing)
	b = wire.Uint(b, uint64(len(r.Voters)))
	for _, v := range r.Voters {
		b = wire.Uint(b, v.ID)
		b = wire.String(b, v.Name)
		b = wire.Uint(b, uint64(v.Presence))
	}
	return b
}

// DecodeReport is the inverse of Report.Append.
func DecodeReport(r *wire.Reader) *Report {
	x := &Report{Notice: DecodeNotice(r), Ready: r.Bool(), Reason: r.String(), Intact: r.Bool(), Changing: r.Bool()}
	for range r.Count(3) {
		x.Voters = append(x.Voters, Voter{ID: r.Uint(), Name: r.String(), Presence: upTo(r, Unconfirmed)})
	}
	return x
}

func upTo[T ~uint8](r *wire.Reader, highest T) T {
	n := r.Uint()
	if n > uint64(highest) {
		r.Fail("unknown %T: %d", highest, n)
		return 0
	}
	return T(n)
}
