package op

import "sync"

// The decoders reuse batches and the most frequent operations that their callers have released.
var batches, creates, sets, deletes, gets sync.Pool

// reused returns a value from the pool, or a new one.
func reused[T any](p *sync.Pool) *T {
	if x, ok := p.Get().(*T); ok {
		return x
	}
	return new(T)
}

// Release lets a later decoding reuse the memory of o, which nobody may use afterwards. Calling it is optional. The strings and
// slices in o stay valid.
func Release(o Op) {
	switch x := o.(type) {
	case *Create:
		*x = Create{}
		creates.Put(x)
	case *Set:
		*x = Set{}
		sets.Put(x)
	case *Delete:
		*x = Delete{}
		deletes.Put(x)
	case *Get:
		*x = Get{}
		gets.Put(x)
	}
}

// Release is [Release] for a batch from [DecodeBatch], with its requests and their operations.
func (x *Batch) Release() {
	for _, r := range x.Requests {
		Release(r.Op)
		*r = Request{}
	}
	*x = Batch{Requests: x.Requests[:0]}
	batches.Put(x)
}

// resize gives a new or released batch n empty requests.
func (x *Batch) resize(n int) {
	all := x.Requests[:cap(x.Requests)]
	if n > len(all) || all == nil {
		requests := make([]Request, max(n, 2*len(all)))
		all = make([]*Request, len(requests))
		for i := range all {
			all[i] = &requests[i]
		}
	}
	x.Requests = all[:n]
}
