package e2e

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// TestMemoryUsedUp: a member whose max-data is far too high refuses growth by its measurement, and takes writes again after a
// deletion. With -memory, the kernel kills it if the refusal comes too late.
func TestMemoryUsedUp(t *testing.T) {
	c := &cluster{t: t, env: slices.Concat(steady, []string{"COORD_MAX_DATA=16GiB", "GOGC=", "GOMEMLIMIT=96MiB"})}
	memory := int64(96 << 20)
	if *memoryLimit != 0 {
		c.env, c.under = append(c.env, "GOMEMLIMIT="), limitMemory(t)
		memory = *memoryLimit << 20
	}
	p := c.startMembers(t, 1).members[0]
	p.must(t, "PUT", "/v1/nodes/large", "", nil)

	var writers sync.WaitGroup
	var sent, stored atomic.Int64
	value := strings.Repeat("v", int(memory/512)) // a member whose memory is used up still receives that much
	for range 4 {
		writers.Go(func() {
			for sent.Load() < 4*512 {
				code, text, _ := p.do(t.Context(), "PUT", fmt.Sprint("/v1/nodes/large/", sent.Add(1)), value, nil)
				switch {
				case code == http.StatusCreated:
					stored.Add(1)
				case code == http.StatusTooManyRequests, code == http.StatusServiceUnavailable, code == http.StatusGatewayTimeout:
				case code == http.StatusInsufficientStorage && strings.Contains(text, "the memory of member n1 is used up"):
					return
				default:
					t.Errorf("after %d values, PUT got %d %s", stored.Load(), code, text)
					return
				}
			}
			t.Error("the member hasn't refused four times its memory")
		})
	}
	writers.Wait()
	t.Logf("refused at %d %% of %d MiB", stored.Load()*100/512, memory>>20)
	if text, _ := p.must(t, "GET", "/v1/cluster", "", nil); !strings.Contains(text, "nearly used up") {
		t.Errorf("the status is %s; want the condition", text)
	}
	p.must(t, "DELETE", "/v1/nodes/large?recursive", "", nil)
	p.must(t, "PUT", "/v1/nodes/again", value, nil)
}
