package child_test

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/cli/child"
)

// TestMain also plays the programs: a wrapper starts a parent, which starts a leaf. All ignore Ctrl-Break.
func TestMain(m *testing.M) {
	role := os.Args[len(os.Args)-1]
	if !strings.HasPrefix(role, "as-") {
		flag.Parse()
		if testing.Short() { // all these tests start processes
			return
		}
		os.Exit(m.Run())
	}
	signal.Notify(make(chan os.Signal, 1), os.Interrupt)
	switch role {
	case "as-wrapper":
		child.Start(child.Command{Args: []string{self, "as-parent"}, Stdout: os.Stdout})
	case "as-parent":
		leaf := exec.Command(self, "as-leaf")
		leaf.Stdout = os.Stdout
		leaf.Start()
	case "as-leaf":
		fmt.Println("running")
	}
	time.Sleep(time.Hour)
}

var self, _ = os.Executable()

// untilAllEnded calls end when the leaf runs, and returns when no process has the output open.
func untilAllEnded(t *testing.T, start func(out *os.File) error, end func()) {
	r, w, err := os.Pipe()
	if err == nil {
		err = errors.Join(start(w), w.Close())
	}
	if err == nil {
		_, err = bufio.NewReader(r).ReadString('\n')
	}
	if err != nil {
		t.Fatal(err)
	}
	end()
	io.Copy(io.Discard, r)
	r.Close()
}

func TestJobEnds(t *testing.T) {
	lost := errors.New("lost")
	var p *child.Process
	for reason, end := range map[error]func(){
		lost:              func() { p.Stop(lost, 0) },
		child.ErrTimeOver: func() { p.SetDeadline(time.Now()) },
	} {
		untilAllEnded(t, func(out *os.File) (err error) {
			p, err = child.Start(child.Command{Args: []string{self, "as-parent"}, Stdout: out})
			return err
		}, end)
		if r := p.Wait(); r.Reason != reason || r.Code != 137 {
			t.Errorf("got %+v, want code 137 and reason %q", r, reason)
		}
	}
}

func TestJobEndsWithWrapper(t *testing.T) {
	wrapper := exec.Command(self, "as-wrapper")
	untilAllEnded(t, func(out *os.File) error { wrapper.Stdout = out; return wrapper.Start() }, func() { wrapper.Process.Kill() })
	wrapper.Wait()
}

func TestShellAndSecret(t *testing.T) {
	var out strings.Builder
	p, err := child.Start(child.Command{
		Args: child.Shell(`type "%FILE%"& echo %FILE%& exit 7`), Stdout: &out, Secrets: []child.Secret{{Variable: "FILE", Data: []byte("secret ")}},
	})
	if err != nil {
		t.Fatal(err)
	}
	r := p.Wait()
	file, read := strings.CutPrefix(strings.TrimSpace(out.String()), "secret ")
	if _, err := os.Stat(file); r != (child.Result{Code: 7}) || !read || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("result %+v, output %q, the file afterwards: %v", r, &out, err)
	}
}
