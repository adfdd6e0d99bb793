package replica

// FilesLost calls [Core.FilesLost]. It returns false if the core takes no input now. It doesn't wait in the inbox, because the core may
// be waiting for the caller to repair the disk.
func (r *Replica) FilesLost(upTo uint64, needsCheckpoint bool) (forgotten bool) {
	if !r.driver.lockWithin(statusPatience) {
		return false
	}
	if r.driver.works() && !r.core.Paused() && !r.core.Replaying() {
		r.core.SetClock(r.opt.Now())
		forgotten = r.core.FilesLost(upTo, needsCheckpoint)
	}
	r.release()
	r.inbox.signal()
	return forgotten
}
