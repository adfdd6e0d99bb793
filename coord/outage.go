package coord

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// outageLog logs the beginning and the end of an outage. All engines of a Client share one, because each of them meets the
// outage, and tries to connect several times a second.
type outageLog struct {
	mu     sync.Mutex
	began  time.Time            // zero if there is no outage
	logged map[string]time.Time // when each message was last logged in this outage
}

// reminder is the time after which a message is logged again.
const reminder = time.Minute

// failed logs a failure. If the log has had this message lately, its level is Debug.
func (o *outageLog) failed(log *slog.Logger, level slog.Level, message string, args ...any) {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	if o.began.IsZero() {
		o.began, o.logged = now, map[string]time.Time{}
	}
	if last, ok := o.logged[message]; ok && now.Sub(last) < reminder {
		level = slog.LevelDebug
	} else {
		o.logged[message] = now
	}
	log.Log(context.Background(), level, message, args...)
}

// served ends the outage, if there is one.
func (o *outageLog) served(log *slog.Logger) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.began.IsZero() {
		log.Info("connected again", "after", time.Since(o.began).Round(time.Millisecond))
		o.began = time.Time{}
	}
}
