package backup

import (
	"context"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

type source struct{ isolated bool }

func (source) Status() op.Status { return op.Status{Name: "db-1", Cluster: 7, Ready: true} }

func (s source) View(_ context.Context, o op.ReadOptions) (*fsm.View, op.ReadInfo, error) {
	if s.isolated && o.Level == op.Linearizable {
		return nil, op.ReadInfo{}, &op.Error{Code: op.NoQuorum}
	}
	return sample().View(), op.ReadInfo{}, nil
}

func TestSchedule(t *testing.T) {
	dir, status := t.TempDir(), source{}.Status()
	start := func(from source) *Schedule {
		return &Schedule{Source: from, Dir: dir, Every: time.Hour, Keep: 2, Log: slog.New(slog.DiscardHandler)}
	}
	s := start(source{})
	at := func(minute int) time.Time {
		return s.periodStart(status.Name, noon).Add(time.Duration(minute) * time.Minute)
	}
	name := func(of op.Status, minute int) string { return filepath.Join(dir, fileName(of, at(minute))) }
	foreign := []string{name(op.Status{Name: "db", Cluster: 7}, -1), name(op.Status{Name: "db-1", Cluster: 8}, -1), name(status, 9999)}
	for _, f := range append(foreign, name(status, -5)+partial+"1") {
		must(Save(f, writeSample))
	}
	expect := func(what string, minute int, fails bool, newest int, files ...int) {
		t.Helper()
		err, want := s.step(t.Context(), status, at(minute)), slices.Clone(foreign)
		for _, f := range files {
			want = append(want, name(status, f))
		}
		slices.Sort(want)
		wantTime := at(newest).Unix()
		if len(files) == 0 {
			wantTime = 0
		}
		if got := must(filepath.Glob(dir + "/*")); (err != nil) != fails || s.Newest() != wantTime || !slices.Equal(got, want) {
			t.Fatalf("%s: error %v, newest %d (want %d), files\n%q, want\n%q", what, err, s.Newest(), wantTime, got, want)
		}
	}
	expect("the first start", 30, false, 30, 30)
	s = start(source{})
	expect("a restart", 59, false, 30, 30)
	expect("the next period", 60, false, 60, 30, 60)
	expect("the oldest is deleted", 120, false, 120, 60, 120)
	s.MinFree = math.MaxInt64 - 1<<30
	expect("a full disk", 180, true, 120, 60, 120)
	s = start(source{isolated: true})
	expect("no majority", 181, true, 120, 60, 120)
	must(0, os.Truncate(name(status, 120), 100))
	expect("the newest is damaged", 182, true, 60, 60, 120)
	s.Source = source{}
	expect("a damaged backup displaces no good one", 183, false, 183, 60, 183)
	s.Source = source{isolated: true}
	must(0, os.Remove(name(status, 60)))
	must(0, os.Remove(name(status, 183)))
	expect("all are gone", 184, true, 0)
	s.Source, foreign = source{}, nil
	must(0, os.RemoveAll(dir))
	expect("the directory is gone", 185, false, 185, 185)
	if s.periodStart("n1", noon).Equal(s.periodStart("n2", noon)) {
		t.Error("two members have the same schedule")
	}
}

// A volume that holds fewer backups than Keep loses the oldest ones, but only if that makes enough room.
func TestFullVolume(t *testing.T) {
	status, disk := source{}.Status(), &smallVolume{FS: vfs.OS(), size: math.MaxInt32}
	log := slog.New(slog.DiscardHandler)
	s := &Schedule{Source: source{}, Dir: t.TempDir(), Every: time.Hour, Keep: 7, Log: log, Conditions: condition.NewList(log), fs: disk}
	s.DataDir = s.Dir
	hour := 0
	step := func(fails bool, want int) []file {
		t.Helper()
		hour++
		now := noon.Add(time.Duration(hour) * time.Hour)
		err := s.step(t.Context(), status, now)
		files := must(s.list(status, now))
		if (err != nil) != fails || len(files) != want || files[0].time.Equal(now) == fails {
			t.Fatalf("hour %d: error %v, files %v", hour, err, files)
		}
		return files
	}
	size := step(false, 1)[0].size
	disk.size = sample().View().Size() + 2*size + size/2
	for _, want := range []int{2, 3, 3, 3} {
		step(false, want)
	}
	if got := s.Conditions.Current(); len(got) != 1 || got[0].Kind != condition.FewerBackups {
		t.Errorf("the conditions are %+v", got)
	}
	disk.size = 0
	step(true, 3)
	disk.size = math.MaxInt32
	step(false, 4)
	if got := s.Conditions.Current(); len(got) != 0 {
		t.Errorf("the conditions are %+v", got)
	}
}

// On a volume with snapshots, deleting a file frees nothing.
func TestDeletingThatFreesNothingStops(t *testing.T) {
	status, disk := source{}.Status(), volumes{free: map[string]int64{}}
	s := &Schedule{Source: source{}, Dir: t.TempDir(), Every: time.Hour, Keep: 7, Log: slog.New(slog.DiscardHandler), fs: disk}
	s.DataDir, disk.free[s.Dir] = s.Dir, math.MaxInt32
	now := noon
	for hour := range 12 {
		if hour == s.Keep {
			disk.free[s.Dir] = sample().View().Size() - 1
		}
		now = now.Add(time.Hour)
		err := s.step(t.Context(), status, now)
		if (err != nil) != (hour >= s.Keep) {
			t.Fatalf("hour %d: error %v", hour, err)
		}
	}
	if files := must(s.list(status, now)); len(files) != 5 {
		t.Errorf("%d of 7 backups are left, want 5", len(files))
	}
}

// smallVolume has only the files of one directory.
type smallVolume struct {
	vfs.FS
	size int64
}

func (v *smallVolume) Free(dir string) (free, total int64, err error) {
	free = v.size
	for _, f := range must(v.List(dir)) {
		free -= f.Size
	}
	return free, v.size, nil
}

// volumes has the free space of directories.
type volumes struct {
	vfs.FS
	free map[string]int64
}

func (v volumes) Free(dir string) (free, total int64, err error) {
	return v.free[dir], v.free[dir], nil
}

func TestSpaceMarkIsForTheVolumeOfTheData(t *testing.T) {
	s := &Schedule{Dir: "backups", DataDir: "data", MinFree: 256 << 20}
	for _, c := range []struct {
		backups, data int64 // free MiB
		refused       bool
	}{{200, 9000, false}, {200, 50, false}, {200, 199, true}, {260, 260, true}, {300, 300, false}} {
		s.fs = volumes{free: map[string]int64{"backups": c.backups << 20, "data": c.data << 20}}
		if err := s.checkSpace(10 << 20); (err != nil) != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// TestSilentDamage: damage that keeps the size and the time of a verified backup is found on request, and within an hour.
func TestSilentDamage(t *testing.T) {
	for _, asked := range []bool{true, false} {
		log, status := slog.New(slog.DiscardHandler), source{}.Status()
		s := &Schedule{Source: source{}, Dir: t.TempDir(), Every: 1000 * time.Hour, Keep: 2, Log: log, Conditions: condition.NewList(log)}
		first := s.periodStart(status.Name, time.Now().Add(-s.Every))
		must(0, s.step(t.Context(), status, first))
		must(0, s.step(t.Context(), status, first.Add(time.Minute)))
		name := filepath.Join(s.Dir, fileName(status, first))
		data, stat := must(os.ReadFile(name)), must(os.Stat(name))
		data[len(data)/2] ^= 1
		must(0, os.WriteFile(name, data, 0o600))
		must(0, os.Chtimes(name, stat.ModTime(), stat.ModTime()))
		if asked {
			s.Verify(t.Context())
		} else {
			must(0, s.step(t.Context(), op.Status{Name: status.Name, Cluster: status.Cluster}, first.Add(verifyInterval)))
		}
		if got := s.Conditions.Current(); len(got) != 1 || got[0].Kind != condition.BackupUnusable || s.Newest() != 0 {
			t.Errorf("asked %t: the conditions are %+v, and the newest backup is of %d", asked, got, s.Newest())
		}
		must(0, s.step(t.Context(), status, first.Add(2*verifyInterval)))
		if got := s.Conditions.Current(); len(got) != 0 || s.Newest() == 0 {
			t.Errorf("asked %t: after the next step, the conditions are %+v", asked, got)
		}
	}
}

// changing is a source whose state a test replaces.
type changing struct {
	source
	state *fsm.Machine
}

func (c *changing) View(context.Context, op.ReadOptions) (*fsm.View, op.ReadInfo, error) {
	return c.state.View(), op.ReadInfo{}, nil
}

func TestEmptyBackup(t *testing.T) {
	log, from := slog.New(slog.DiscardHandler), &changing{state: fsm.New()}
	s := &Schedule{Source: from, Dir: t.TempDir(), Every: time.Hour, Keep: 2, Log: log, Conditions: condition.NewList(log)}
	expect := func(what string, at time.Time, noted bool) {
		t.Helper()
		err := s.step(t.Context(), from.Status(), at)
		if got := s.Conditions.Current(); err != nil || (len(got) == 1 && got[0].Kind == condition.EmptyBackup) != noted {
			t.Errorf("%s: step returns %v, with the conditions %+v; want the note of an empty backup: %v", what, err, got, noted)
		}
	}
	expect("without data", noon, false)
	from.state = sample()
	expect("with data", noon, true)
	expect("after the next backup", noon.Add(time.Hour), false)
}

// A deleted directory of backups is a condition until the next backup, which comes at once.
func TestDeletedBackups(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	s := &Schedule{Source: source{}, Dir: filepath.Join(t.TempDir(), "backups"), Every: time.Hour, Keep: 2, Log: log, Conditions: condition.NewList(log)}
	reported := func() bool {
		return slices.ContainsFunc(s.Conditions.Current(), func(c condition.Condition) bool { return c.Kind == condition.BackupUnusable })
	}
	must(0, s.step(t.Context(), source{}.Status(), time.Now()))
	must(0, os.RemoveAll(s.Dir))
	s.Verify(t.Context())
	if !reported() {
		t.Errorf("after the deletion, the conditions are %+v, want that the backup is unusable", s.Conditions.Current())
	}
	must(0, s.step(t.Context(), source{}.Status(), time.Now()))
	if reported() || s.Newest() == 0 {
		t.Errorf("after the next step, the newest backup is from %d, and the conditions are %+v", s.Newest(), s.Conditions.Current())
	}
}

// The first backup of a cluster is older than its first rule, and must not stay the newest for a whole period.
func TestBackupFollowsFirstRule(t *testing.T) {
	from := &changing{state: fsm.New()}
	s := &Schedule{Source: from, Dir: t.TempDir(), Every: 1000 * time.Hour, Keep: 3, Log: slog.New(slog.DiscardHandler)}
	expect := func(what string, at, newest time.Time) {
		t.Helper()
		if err := s.step(t.Context(), from.Status(), at); err != nil || s.Newest() != newest.Unix() {
			t.Errorf("%s: step returns %v, and the newest backup is of %s; want %s", what, err, time.Unix(s.Newest(), 0).UTC(), newest)
		}
	}
	expect("at the start", noon, noon)
	expect("without rules", noon.Add(time.Minute), noon)
	for _, o := range []op.Op{
		&op.SetLevel{Level: fsm.MaxLevel},
		&op.SetRule{Path: op.Root, ACL: []op.ACL{{Scheme: "x509", ID: "CN=ops", Perms: op.AllPerm}}},
	} {
		if err := from.state.Apply(&op.Batch{Requests: []*op.Request{{Op: o, Auth: super}}}).Results[0].Err; err != nil {
			t.Fatal(err)
		}
	}
	expect("with a rule", noon.Add(2*time.Minute), noon.Add(2*time.Minute))
	expect("later", noon.Add(3*time.Minute), noon.Add(2*time.Minute))
}

// A cluster that is restored from the backup of a standby could never open.
func TestBackupFollowsCutOver(t *testing.T) {
	from := &changing{state: standby()}
	s := &Schedule{Source: from, Dir: t.TempDir(), Every: 1000 * time.Hour, Keep: 3, Log: slog.New(slog.DiscardHandler)}
	expect := func(what string, minute, newest time.Duration) {
		t.Helper()
		want := noon.Add(newest * time.Minute)
		if err := s.step(t.Context(), from.Status(), noon.Add(minute*time.Minute)); err != nil || s.Newest() != want.Unix() {
			t.Errorf("%s: step returns %v, and the newest backup is of %s; want %s", what, err, time.Unix(s.Newest(), 0).UTC(), want)
		}
	}
	expect("at the start", 0, 0)
	expect("as a standby", 1, 0)
	from.state = sample()
	s = &Schedule{Source: from, Dir: s.Dir, Every: s.Every, Keep: s.Keep, Log: s.Log}
	expect("after the cut-over and a restart", 2, 2)
	expect("later", 3, 2)
}
