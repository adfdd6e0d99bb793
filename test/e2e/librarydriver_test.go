package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

// driver is a process that calls a library for the test. It reads a call from each line of JSON,
// runs all calls concurrently, and writes a line for each reply.
//
// A call names an object, a verb, arguments and options. A verb is a method of the library, or:
//
//	Client           creates a client; the option ca is a file for the option tls
//	show             returns the object's fields
//	next             returns the next event of a watch, or null at its end
//	end [FAILURE]    lets a block return, or raise an error; Python exits with a number
//	lost             waits until a grant signals its loss; asyncio: until its block is cancelled
//	swallow          asyncio: lets a cancelled block return, while end passes the cancellation on
//	pause            stops the process, and checks the grant as its first step after SIGCONT
//	stall FIFO       Node: blocks the event loop while it reads the pipe, and checks the grant
//	AbortController  creates an object for the option signal; in asyncio, it cancels the calls
//	fork STEP...     Python: makes the calls [OBJECT, VERB, ARGUMENT...] in a child process
//	Lock NAME        Python: returns a lock without entering it
//	enter            Python: enters such a lock, and leaves it
//	reach VALUES     Python: waits until a configuration has these values
//
// A string that begins with "b:" stands for bytes, in Latin-1, and one with "@" for an object.
type driver struct {
	t      *testing.T
	cmd    *exec.Cmd
	input  io.WriteCloser
	exited chan struct{}
	log    *liveLog

	mu    sync.Mutex
	calls []*driverCall
}

// These arguments become functions, which send a reply each time that the library calls them.
const (
	aBlock    = "@block" // runs until the verb end
	aCallback = "@callback"
	aFuture   = "@future" // starts a block, and returns a Future, a task or a thenable for it
)

// named has the options of a call, with Python's names and units. A call merges several.
type named map[string]any

// dict is any other object of JSON.
type dict = map[string]any

const pythonLibrary = "PYTHONPATH=../../clients/python"

func startDriver(t *testing.T, l language, env []string) *driver {
	log := new(liveLog)
	d := &driver{t: t, cmd: exec.Command(l.program, l.driver), log: log, exited: make(chan struct{})}
	d.cmd.Env = slices.Concat(os.Environ(), env, []string{pythonLibrary})
	d.cmd.Stderr = log
	d.input = orPanic(d.cmd.StdinPipe())
	output := orPanic(d.cmd.StdoutPipe())
	if err := d.cmd.Start(); err != nil {
		t.Fatal(err)
	}

	go d.read(json.NewDecoder(output))
	t.Cleanup(func() {
		d.cmd.Process.Kill()
		<-d.exited
		if t.Failed() {
			t.Logf("warnings of %s:\n%s", l.name, tail(log.String(), 3000))
		}
	})
	return d
}

func (d *driver) read(lines *json.Decoder) {
	defer close(d.exited)
	defer d.cmd.Wait()

	for {
		r := reply{driver: d}
		if lines.Decode(&r) != nil {
			return
		}

		d.mu.Lock()
		c := d.calls[r.Call]
		d.mu.Unlock()
		r.to = c.text
		c.replies <- r
	}
}

// expectExit ends the input. The process then exits, unless the library keeps it running.
func (d *driver) expectExit() {
	d.t.Helper()
	d.input.Close()

	select {
	case <-d.exited:
		if !d.cmd.ProcessState.Success() {
			d.t.Errorf("the program has ended with %v; want success", d.cmd.ProcessState)
		}
	case <-time.After(slowest):
		d.t.Error("the program still runs after close; want it to exit by itself")
	}
}

// processName returns the name that the library gives its leases and grants.
func (d *driver) processName() string {
	return fmt.Sprint(orPanic(os.Hostname()), ":", d.cmd.Process.Pid)
}

func (d *driver) paused() bool { return testenv.ProcessState(d.cmd.Process.Pid) == "T" }
func (d *driver) resume()      { d.cmd.Process.Signal(syscall.SIGCONT) }

// driverCall is a call in progress.
type driverCall struct {
	driver  *driver
	text    string
	replies chan reply
}

// next waits for a reply. It never ends the test, so any goroutine may call it.
func (c *driverCall) next() reply {
	select {
	case r := <-c.replies:
		return r
	case <-c.driver.exited:
		return reply{driver: c.driver, to: c.text, Kind: "the end of the driver: " + c.driver.cmd.ProcessState.String()}
	case <-time.After(2 * slowest): // longer than the timeout of the clients
		return reply{driver: c.driver, to: c.text, Kind: "no reply"}
	}
}

// pending checks that the call has neither ended nor entered another block.
func (c *driverCall) pending() {
	c.driver.t.Helper()
	if len(c.replies) > 0 {
		c.driver.t.Fatalf("%v; want no reply yet", c.next())
	}
}

// granted waits until the library enters the call's block, and returns the grant.
func (c *driverCall) granted() reply {
	c.driver.t.Helper()
	return c.next().expect("block")
}

// reply is a value in a driver. It is also the object of further calls, and can be an argument.
type reply struct {
	driver *driver
	to     string

	Call   int
	Kind   string // result, error, block or callback
	Object string
	Value  any
}

func (r reply) MarshalJSON() ([]byte, error) { return json.Marshal(r.Object) }

func (r reply) String() string {
	return fmt.Sprintf("%s gives %s %.1000s", r.to, r.Kind, orPanic(json.Marshal(r.Value)))
}

// begin starts a call on this object.
func (r reply) begin(verb string, args ...any) *driverCall {
	d := r.driver
	c := &driverCall{d, fmt.Sprintf("%s %.300s", verb, orPanic(json.Marshal(args))), make(chan reply, 16)}
	positional, options := []any{}, named{}
	for _, arg := range args {
		if o, ok := arg.(named); ok {
			maps.Copy(options, o)
		} else {
			positional = append(positional, arg)
		}
	}

	d.mu.Lock()
	request := dict{"call": len(d.calls), "on": r, "verb": verb, "args": positional, "options": options}
	d.calls = append(d.calls, c)
	d.mu.Unlock()

	json.NewEncoder(d.input).Encode(request) // next reports a driver that has exited
	return c
}

func (r reply) try(verb string, args ...any) reply { return r.begin(verb, args...).next() }

// do makes a call that must succeed.
func (r reply) do(verb string, args ...any) reply {
	r.driver.t.Helper()
	return r.try(verb, args...).expect("result")
}

func (r reply) expect(kind string) reply {
	r.driver.t.Helper()
	if r.Kind != kind {
		r.driver.t.Fatalf("%v; want the kind %s", r, kind)
	}
	return r
}

// is checks the value. Its objects may have more fields than those in want.
func (r reply) is(want any) reply {
	r.driver.t.Helper()
	if !r.has(want) {
		r.driver.t.Errorf("%v; want %.1000s", r, orPanic(json.Marshal(want)))
	}
	return r
}

func (r reply) has(want any) bool {
	var decoded any
	json.Unmarshal(orPanic(json.Marshal(want)), &decoded)
	return hasFields(r.Value, decoded)
}

func hasFields(got, want any) bool {
	switch want := want.(type) {
	case dict:
		fields, ok := got.(dict)
		for key := range want {
			ok = ok && hasFields(fields[key], want[key])
		}
		return ok
	case []any:
		list, ok := got.([]any)
		return ok && slices.EqualFunc(list, want, hasFields)
	}
	return got == want
}

// fails expects an error with this code, and a hint.
func (r reply) fails(code string) reply {
	r.driver.t.Helper()
	if r.Kind != "error" || r.text("code") != code || r.text("hint") == "" {
		r.driver.t.Errorf("%v; want the error %s with a hint", r, code)
	}
	return r
}

func (r reply) raises(class string) {
	r.driver.t.Helper()
	r.expect("error").is(dict{"class": class})
}

func (r reply) text(field string) string {
	fields, _ := r.Value.(dict)
	text, _ := fields[field].(string)
	return text
}

func (r reply) number(field string) int64 {
	fields, _ := r.Value.(dict)
	n, _ := fields[field].(float64)
	return int64(n)
}
