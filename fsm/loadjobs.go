package fsm

// Runner runs jobs, at once or on another goroutine. *sync.WaitGroup is one.
type Runner interface {
	Go(job func())
	Wait()
}

type atOnce struct{}

func (atOnce) Go(job func()) { job() }
func (atOnce) Wait()         {}

// hashedTogether is the number of nodes for one job.
const hashedTogether = 1 << 13

// hashNodes starts a job that adds the unhashed nodes to nodeSum. Meanwhile, the loader changes only those fields of a dir that
// have no part in the digest.
func (l *loader) hashNodes() {
	nodes := l.unhashed
	l.unhashed = make([]*node, 0, len(nodes))
	l.jobs.Wait()
	l.jobs.Go(func() {
		var total sum
		for _, n := range nodes {
			total.Add(n.statHash(n.Key()))
			total.Add(n.dataHash(n.Key()))
		}
		l.nodeSum.Add(total)
	})
}
