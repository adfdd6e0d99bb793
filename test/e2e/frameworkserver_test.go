package e2e

import (
	"context"
	"fmt"
	"net/http"
	"sync"

	"github.com/coord-kv/coord/test/testenv"
)

// pointsServer is one of the guides' web servers. Under a user's lock, each reads that user's
// points, and writes one more.
type pointsServer struct {
	*guideProgram
	address string
}

func startPointsServer(r *frameworkRig, command string) pointsServer {
	port := testenv.FreePort(r.t)
	r.env = append(r.env, fmt.Sprint("PORT=", port))
	s := pointsServer{r.start(command), fmt.Sprint("127.0.0.1:", port)}
	r.await("the server listens", func() bool { return !s.refuses() })
	return s
}

func (s pointsServer) refuses() bool { return !acceptsConnections(s.address) }

// add leaves its connection open, as a load balancer does. It never reuses one, because the server
// may just be closing that.
func (s pointsServer) add(user string) (status int, text string) {
	ctx, cancel := context.WithTimeout(s.rig.t.Context(), slowest)
	defer cancel()
	client := &http.Client{Transport: new(http.Transport)}
	status, text, _ = sendWith(ctx, client, "POST", "http://"+s.address+"/points/"+user, "", nil)
	return status, text
}

// checkExclusion relies on two holders reading the same points, and so returning the same total.
func (s pointsServer) checkExclusion() {
	var totals sync.Map
	var requests sync.WaitGroup
	for range 12 {
		requests.Go(func() {
			status, total := s.add("7")
			for tries := 0; status == http.StatusConflict && tries < 10; tries++ { // a slow machine
				status, total = s.add("7")
			}
			if _, twice := totals.LoadOrStore(total, true); twice || status != http.StatusOK {
				s.rig.t.Errorf("a parallel request got %d %s; want 200 and a new total", status, total)
			}
		})
	}
	requests.Wait()
}

func (s pointsServer) checkErrors() {
	r := s.rig
	lose := func() bool { return false }
	breaks := func(lock string) func() bool {
		return func() bool {
			r.member.do(r.t.Context(), "DELETE", "/v1/locks/"+lock+"?force", "", nil)
			return true
		}
	}

	r.call("POST", "/v1/locks/user-1", "")
	r.onResponse("GET /v1/nodes/points/2", breaks("user-2"))
	r.onResponse("PUT /v1/nodes/points/3", breaks("user-3"))
	r.onResponse("PUT /v1/nodes/points/4", lose)
	r.onResponse("POST /v1/locks/user-5", lose)

	var requests sync.WaitGroup
	for _, each := range []struct {
		user, fault string
		want        int
	}{
		{"1", "another holder", 409},
		{"2", "a loss before the write", 500},
		{"3", "a loss after the write", 500}, // 200 if the block ends after the response
		{"4", "an unknown outcome", 500},
		{"5", "an outage", 503},
	} {
		requests.Go(func() {
			status, text := s.add(each.user)
			explained := status != 500 || text == "The points may have been added. Check before you try again."
			if status != each.want || !explained {
				r.t.Errorf("with %s, the response is %d %s; want %d from the handler", each.fault, status, text, each.want)
			}
		})
	}
	requests.Wait()
	r.call("DELETE", "/v1/locks/user-1?force", "")
}

// beginRequest stops a request while it holds its lock. It must succeed when finish is called.
func (s pointsServer) beginRequest(user string) (finish func()) {
	var request sync.WaitGroup
	var status int
	var text string
	resume := s.rig.stall("GET /v1/nodes/points/"+user, func() {
		request.Go(func() { status, text = s.add(user) })
	})

	return func() {
		if status, text, _ := s.rig.member.do(s.rig.t.Context(), "POST", "/v1/locks/user-"+user, "", nil); status != 409 {
			s.rig.t.Errorf("taking the lock in the middle of a request: %d %s; want 409", status, text)
		}

		resume()
		request.Wait()
		if status != http.StatusOK {
			s.rig.t.Errorf("the request that held the lock got %d %s; want 200", status, text)
		}
	}
}

func (s pointsServer) stopDuringRequest(stopping func() bool) {
	finish := s.beginRequest("9")
	s.terminate()
	s.rig.await("the server begins to stop", stopping)
	finish()
}
