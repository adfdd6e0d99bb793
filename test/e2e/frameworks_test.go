package e2e

import (
	"flag"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

var frameworks = flag.String("frameworks", "", "directory with the guides' programs and the libraries")

// TestFrameworks runs the programs in docs/examples/python and docs/examples/node.
func TestFrameworks(t *testing.T) {
	if *frameworks == "" {
		t.Skip("run this test with .ci/frameworks/run")
	}

	// An idle connection would delay the end of gunicorn by its graceful timeout.
	const gunicorn = "gunicorn flask_app:app --preload --workers 2 --threads 4 --keep-alive 0 --no-control-socket"
	for _, each := range []struct {
		name, command string
		play          func(*frameworkRig, string)
	}{
		{"fastapi-blocking", "uvicorn fastapi_blocking:app --port $PORT", playBlockingFastAPI},
		{"fastapi-async", "uvicorn fastapi_async:app --port $PORT", playServerWithWorkers},
		{"fastapi-service", "uvicorn fastapi_service:app", playGreeter},
		{"gunicorn", gunicorn + " --bind 127.0.0.1:$PORT", playGunicorn},
		{"fastify", "node fastify.mjs", playServerWithWorkers},
		{"celery", "celery -A celery_tasks worker --concurrency 3 --without-mingle -l info", playCelery},
		{"fastapi-failed-worker", "uvicorn fastapi_async:app --port $PORT", playFailedWorker},
		{"python-follow", "python3 follow.py", playFollower},
		{"node-follow", "node follow.mjs", playFollower},
		{"fastify-failed-worker", "node fastify.mjs", playFailedWorker},
		{"pytest", "pytest", playToEnd},
		{"jest", "jest --cacheDirectory .jest", playToEnd},
		{"python-errors", "python3 handle_errors.py", playErrors},
		{"node-errors", "node handle_errors.mjs", playErrors},
		{"python-once", "python3 once.py", playOnce},
		{"node-once", "node once.mjs", playOnce},
		{"asyncio-first", "python3 async_first.py", playTwice},
		{"asyncio-thread", "python3 async_thread.py", playTwice},
		{"asyncio-service", "python3 async_service.py", playMailer},
	} {
		t.Run(each.name, func(t *testing.T) {
			t.Parallel()
			r := newFrameworkRig(t)
			each.play(r, each.command)
			r.expectReleased()
		})
	}
}

func playToEnd(r *frameworkRig, command string) { r.start(command).awaitSuccess() }

func playTwice(r *frameworkRig, command string) {
	playToEnd(r, command)
	playToEnd(r, command)
}

func playErrors(r *frameworkRig, command string) {
	r.call("POST", "/v1/locks/nightly?ttl=1h", "")
	r.start(command).awaitSuccess().awaitOutput("another program has the lock")
	r.call("DELETE", "/v1/locks/nightly?force", "")

	var loser *guideProgram
	resume := r.stall("PUT /v1/nodes/report", func() { loser = r.start(command) })
	r.call("DELETE", "/v1/locks/nightly?force", "")
	resume()
	if loser.awaitEnd() == nil {
		r.t.Error("the program has lost its lock and succeeded; want a failure")
	}
	loser.awaitOutput("may have been written")

	r.start(command).awaitSuccess().awaitOutput("the report is written")
}

func playOnce(r *frameworkRig, command string) {
	r.start(command).awaitSuccess().awaitOutput("backing up customers")
	r.start(command).awaitSuccess().awaitOutput("nothing to do")
}

func playMailer(r *frameworkRig, command string) {
	for range 2 {
		service := r.start(command).awaitOutput("sending hello")
		service.terminate()
		service.awaitSuccess()
	}
}

func playGreeter(r *frameworkRig, command string) {
	port := testenv.FreePort(r.t)
	r.env = append(r.env, fmt.Sprint("UVICORN_PORT=", port))

	for _, greeting := range []string{"hi", "welcome"} {
		server := r.start(command).awaitOutput("Uvicorn running")
		if r.start(command).awaitEnd() == nil {
			r.t.Error("a second copy on the same port has succeeded; want a failure")
		}
		instances := r.call("GET", "/v1/services/greeter", "")["instances"].([]any)
		if len(instances) != 1 || instances[0].(map[string]any)["port"] != float64(port) {
			r.t.Errorf("the instances are %v; want one with the port %d", instances, port)
		}

		r.call("PUT", "/v1/config/greeter", `{"values":{"greeting":"`+greeting+`"}}`)
		r.await("the server says "+greeting, func() bool {
			url := fmt.Sprint("http://127.0.0.1:", port)
			_, text, _ := sendWith(r.t.Context(), http.DefaultClient, "GET", url, "", nil)
			return strings.Contains(text, greeting)
		})

		server.terminate()
		server.awaitSuccess()
	}
}

// playFollower replaces the cluster by an empty one, which refuses the follower's position.
func playFollower(r *frameworkRig, command string) {
	follower := r.start(command).awaitOutput("[]")
	for id := range 5 {
		path := fmt.Sprintf("/v1/services/mailer/instances/%d", id)
		r.call("PUT", path, fmt.Sprintf(`{"address":"old%d","port":80,"ttl":"1h"}`, id))
	}
	follower.awaitOutput("old4:80")

	r.member.kill()
	r.member.useEmptyDir()
	r.cluster.start(r.member)
	r.call("PUT", "/v1/services/mailer/instances/new", `{"address":"new","port":80,"ttl":"1h"}`)
	follower.awaitOutput("new:80")
	r.call("DELETE", "/v1/services/mailer/instances/new", "")
}

func playCelery(r *frameworkRig, command string) {
	socket := testenv.SocketDir(r.t) + "/redis"
	r.start("redis-server --port 0 --save '' --unixsocket " + socket).awaitOutput("eady to accept")
	r.env = append(r.env, "CELERY_BROKER_URL=redis+socket://"+socket)
	r.start(`python3 -c 'from celery_tasks import add; [add.delay(7) for _ in range(20)]'`).awaitSuccess()

	var first *guideProgram
	resume := r.stall("GET /v1/nodes/points/7", func() { first = r.start(command) })
	first.terminate()
	first.awaitOutput("Warm shutdown")
	resume()
	first.awaitSuccess().awaitOutput("succeeded")
	r.expectReleased()

	// A worker that stops may return a task to the broker although it has run it. So the points
	// must match the runs, of which there can be more than tasks.
	second := r.start(command)
	success := regexp.MustCompile(`\[[0-9a-f-]+\] succeeded`) // with the task's ID
	runs := func() []string {
		return success.FindAllString(first.output.String()+second.output.String(), -1)
	}
	r.await("all tasks have succeeded", func() bool {
		tasks := runs()
		slices.Sort(tasks)
		return len(slices.Compact(tasks)) == 20
	})
	second.terminate()
	second.awaitSuccess()

	want := fmt.Sprint(len(runs()))
	if total := r.call("GET", "/v1/nodes/points/7", "")["data"]; total != want {
		r.t.Errorf("%s runs have added %v points; want one each", want, total)
	}
}

func playBlockingFastAPI(r *frameworkRig, command string) {
	s := startPointsServer(r, command)
	s.checkExclusion()
	s.checkErrors()

	// More requests arrive than FastAPI has threads.
	finish := s.beginRequest("8")
	statuses := make(chan int, 45)
	for range cap(statuses) {
		go func() {
			status, _ := s.add("8")
			statuses <- status
		}()
	}
	if status := <-statuses; status != http.StatusTooManyRequests {
		r.t.Errorf("the first response to a crowd has the status %d; want 429", status)
	}
	finish()
	for range cap(statuses) - 1 {
		<-statuses
	}

	s.stopDuringRequest(s.refuses)
	s.awaitSuccess()
}

func playGunicorn(r *frameworkRig, command string) {
	s := startPointsServer(r, command)
	s.checkExclusion()
	s.checkErrors()

	user := 100
	for _, step := range []string{"5", "1"} {
		r.call("PUT", "/v1/config/points", `{"values":{"step":"`+step+`"}}`)
		r.await("a worker uses the step "+step, func() bool {
			user++
			_, total := s.add(fmt.Sprint(user))
			return total == step
		})
	}

	s.stopDuringRequest(func() bool { return strings.Contains(s.output.String(), "Handling signal: term") })
	s.awaitSuccess()
}

func playServerWithWorkers(r *frameworkRig, command string) {
	s := startPointsServer(r, command)
	s.checkExclusion()
	s.checkErrors()

	resumeJob := r.stall("PUT /v1/nodes/last-mail", func() { r.call("POST", "/v1/queues/mail/items", "hello") })
	s.stopDuringRequest(s.refuses)
	r.await("the client begins to close", r.idleEnded.Load)
	resumeJob()
	s.awaitSuccess()

	if queue := r.call("GET", "/v1/queues/mail", ""); queue["length"] != 0.0 || queue["received"] != 0.0 {
		r.t.Errorf("after the stop, the queue is %v; want the item acknowledged", queue)
	}
	if stat := r.call("GET", "/v1/nodes/last-mail", "")["stat"].(map[string]any); stat["version"] != 0.0 {
		r.t.Errorf("the job's node has the version %v; want 0, from a single run", stat["version"])
	}
}

// playFailedWorker checks that a server doesn't go on without its workers.
func playFailedWorker(r *frameworkRig, command string) {
	r.env = append(r.env, fmt.Sprint("PORT=", testenv.FreePort(r.t)), "COORD_TOKEN=coord-"+strings.Repeat("A", 43))
	server := r.start(command)
	if server.awaitEnd() == nil {
		r.t.Error("the server has ended with success; want a failure")
	}
	server.awaitOutput("CoordError")
}
