package host

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/zk/zkmove/plan"
	"github.com/coord-kv/coord/test/testenv"
)

// test/zookeeper/move tests the operations that need systemd.

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

func TestRecordRefusesOlderRuns(t *testing.T) {
	site := Site{Work: filepath.Join(t.TempDir(), "work"), CoordDir: t.TempDir()}
	standby := plan.Plan{Ballot: 2, Side: plan.Standby}
	for _, c := range []struct {
		step plan.Step
		want error
	}{
		{plan.Step{Action: plan.Prepare, Ballot: 1}, nil},
		{plan.Step{Action: plan.Prepare, Ballot: 1}, plan.ErrOutdated},
		{plan.Step{Action: plan.Prepare, Ballot: 2}, nil},
		{plan.Step{Action: plan.Assign, Ballot: 1}, plan.ErrOutdated},
		{plan.Step{Action: plan.Assign, Ballot: 2, Plan: standby}, nil},
		{plan.Step{Action: plan.Retire, Ballot: 2}, plan.ErrOutdated},
	} {
		if err := (&Host{Site: site}).Take(c.step); !errors.Is(err, c.want) {
			t.Errorf("Take(%+v): %v, want %v", c.step, err, c.want)
		}
	}
	h := &Host{Site: site}
	if r, err := h.Record(); err != nil || r.Plan != standby {
		t.Errorf("Record: %+v, %v; want the plan %+v", r, err, standby)
	}
	write(t, h.work("record.json"), `{"turn":`)
	if err := h.Take(plan.Step{Action: plan.Prepare, Ballot: 1}); err == nil || !strings.Contains(err.Error(), "damaged") {
		t.Errorf("Take with a damaged record: %v, want an error that says so", err)
	}
}

func TestNewVolumeIsEmpty(t *testing.T) {
	h := &Host{CoordDir: t.TempDir()}
	for _, name := range []string{"lost+found/1", "aquota.user", ".snapshot/1", ".move/origin", "standby"} {
		write(t, filepath.Join(h.CoordDir, name), "7\n")
	}
	if files, err := h.coordFiles(); err != nil || !slices.Equal(files, []string{"standby"}) {
		t.Errorf("coordFiles: %q, %v; want only the member's file", files, err)
	}
	if origin, err := h.origin(); err != nil || origin != 7 {
		t.Errorf("origin: %d, %v; want 7", origin, err)
	}
}

func TestLoginFiles(t *testing.T) {
	testenv.NeedLinux(t, "its paths begin with a slash")
	jaas := filepath.Join(t.TempDir(), "jaas.conf")
	write(t, jaas, `Client {
  keyTab="/client.keytab";
};
Server {
  // keyTab="/old.keytab"
  keyTab = "/server.keytab";
};`)
	got := loginFiles(`# -Djava.security.auth.login.config=/old.conf
A="-Djava.security.auth.login.config=/etc/$NAME.conf"
B="-Xmx1g -Djava.security.auth.login.config=` + jaas + `"`)
	if want := []string{jaas, "/server.keytab"}; !slices.Equal(got, want) {
		t.Errorf("loginFiles: %q, want %q", got, want)
	}
}

func TestCheckWarnsOfSessionsThatCannotGoBack(t *testing.T) {
	for _, portable := range []bool{false, true} {
		h := &Host{Name: "zk2", Options: func() (Options, error) { return Options{PortableSessions: portable}, nil }}
		err := h.checkOptions()
		if warns := strings.HasPrefix(h.Text.String(), "warning: zk2 lacks zk-portable-sessions"); err != nil || warns == portable {
			t.Errorf("with zk-portable-sessions %t: %v, and the text %q", portable, err, &h.Text)
		}
	}
}
