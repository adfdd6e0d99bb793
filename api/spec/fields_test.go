package spec_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/op"
)

// copyingSteps lead from an op.Status to the report of coord status, coord doctor and the console.
// Each has the fields of op.Status that it leaves out on purpose, with the reason.
var copyingSteps = [...]struct {
	name  string
	omits map[string]string
}{
	{"ShowCluster in api/handler/cluster.go", map[string]string{
		"Plan":    "/v1/cluster/members has it",
		"Journal": "the vitals have it",

		"Differs":           "a metric",
		"Differed":          "a metric",
		"LogWritten":        "a metric",
		"SessionsOpened":    "a metric",
		"SessionsClosed":    "a metric",
		"SessionsExpired":   "a metric",
		"SessionsKilled":    "a metric",
		"SessionsTakenOver": "a metric",
		"HighSequences":     "a metric",
		"History":           "metrics",

		"Members.Sent":     "a metric",
		"Members.Received": "a metric",
		"Members.Dropped":  "a metric",
		"Members.Snapshot": "/v1/cluster/members has it",
		"Members.Starts":   "the vitals have it",
	}},
	{"Status.Report in api/spec/cluster.go", map[string]string{
		"Member":           "the report identifies members by name",
		"Members.ID":       "the report identifies members by name",
		"Members.PeerAddr": "the report has the endpoints for clients",
		"Members.Leader":   "the report names the leader once",

		"Boot":            noVerdict,
		"Term":            noVerdict,
		"Committed":       noVerdict,
		"Applied":         noVerdict,
		"Last":            noVerdict,
		"Oldest":          noVerdict,
		"LogBytes":        noVerdict,
		"CheckpointBytes": noVerdict,
		"CheckpointIndex": noVerdict,
		"Pending":         noVerdict,
		"PendingBytes":    noVerdict,
		"LeaderChanges":   noVerdict,
		"Sessions":        noVerdict,
		"Uptime":          noVerdict,

		"Digest":      judgedByMember,
		"FreeBytes":   judgedByMember,
		"Staleness":   judgedByMember,
		"Members.RTT": judgedByMember,
	}},
	{"Judge in internal/health (state.go, merge.go)", nil},
}

const (
	noVerdict      = "no rule of health needs it; /v1/cluster has it"
	judgedByMember = "the member judges it, and reports a fault in its state or as a condition"
)

// notFromStatus has the fields of health.Report that are no copy of the status, with their source.
var notFromStatus = map[string]string{
	"Status":   "Judge",
	"Voters":   "Judge",
	"Up":       "Judge",
	"Needed":   "Judge",
	"Meaning":  "Judge",
	"Next":     "Judge",
	"Findings": "Judge",

	"Member":      "the route, because a command's report has several authors",
	"Unconfirmed": "the route",
	"Platform":    "the route",

	"Members.Restricted": "the route",
	"Members.Socket":     "the route",

	"Silent":           "the command",
	"Members.Endpoint": "the command",
	"Members.Silence":  "the command",
}

// situations are needed because some fields have an effect only beside certain values of others.
var situations = []func(*op.Status){
	func(*op.Status) {},
	func(s *op.Status) { s.Ready = false },
	func(s *op.Status) { s.Reason = "" },
	func(s *op.Status) { s.NextLevel = 1 },           // all members support it
	func(s *op.Status) { s.Members[0].Self = false }, // the member is joining
}

// TestStatusReachesReport: a change of any field of op.Status changes the result of each step.
func TestStatusReachesReport(t *testing.T) {
	passed := map[string]int{} // the most steps, in any situation
	for _, situation := range situations {
		s := fullStatus(t, situation)
		before := resultsOfSteps(t, s)

		eachField(reflect.ValueOf(s), "", func(path string, field reflect.Value) {
			undo := changeField(field)
			after := resultsOfSteps(t, s)
			undo()

			n := 0
			for n < len(after) && after[n] != before[n] {
				n++
			}
			passed[path] = max(passed[path], n)
		})
	}

	used := map[[2]string]bool{}
	for _, path := range slices.Sorted(maps.Keys(passed)) {
		if passed[path] == len(copyingSteps) {
			continue
		}

		step := copyingSteps[passed[path]]
		entry, ok := entryFor(step.omits, path)
		if !ok {
			t.Errorf("%s returns the same result after a change of op.Status.%s; want another one. "+
				"Copy the field there, or list it in copyingSteps with the reason", step.name, path)
		}
		used[[2]string{step.name, entry}] = true
	}

	for _, step := range copyingSteps {
		for _, entry := range slices.Sorted(maps.Keys(step.omits)) {
			if !used[[2]string{step.name, entry}] {
				t.Errorf("%s doesn't omit op.Status.%s; delete it from copyingSteps", step.name, entry)
			}
		}
	}
}

// TestResponsesHaveAllFields finds what TestStatusReachesReport can't: a field that is missing,
// while its source also has an effect on another one.
func TestResponsesHaveAllFields(t *testing.T) {
	var clusters, reports []any
	for _, situation := range situations {
		cluster, _, report := takeSteps(t, fullStatus(t, situation))
		clusters, reports = append(clusters, cluster), append(reports, report)
	}

	for _, path := range alwaysEmpty(t, new(spec.Status), clusters) {
		if path == "Networked" {
			continue // the route takes it from the member's options
		}
		t.Errorf("%s leaves spec.Status.%s empty for a full status; want a value", copyingSteps[0].name, path)
	}

	for _, path := range alwaysEmpty(t, new(health.Report), reports) {
		if _, ok := entryFor(notFromStatus, path); !ok {
			t.Errorf("%s and then %s leave health.Report.%s empty for a full status; want a value. "+
				"Copy the field in both, or list it in notFromStatus", copyingSteps[1].name, copyingSteps[2].name, path)
		}
	}
}

// fullStatus returns the status of a leader with one other member, in which each field has a value.
func fullStatus(t *testing.T, situation func(*op.Status)) *op.Status {
	s := new(op.Status)
	fillFields(t, reflect.ValueOf(s), new(0))

	self := s.Members[0]
	s.Member, s.Name = self.ID, self.Name
	s.Leader = self.ID
	s.Members[1].Self = false
	s.NextLevel = s.Members[1].Speaks + 1

	situation(s)
	return s
}

// takeSteps does what the route of spec.ShowHealth and then a command do with a status.
func takeSteps(t *testing.T, s *op.Status) (cluster *spec.Status, own, judged *health.Report) {
	cluster, err := handler.ShowCluster(s)
	if err != nil {
		t.Fatalf("ShowCluster(%+v) = %v, want no error", s, err)
	}
	own = cluster.Report("v1")

	response := health.Judge([]*health.Report{own}, nil)
	response.Member = own.Member

	received := new(health.Report)
	if err := json.Unmarshal([]byte(asJSON(t, response)), received); err != nil {
		t.Fatalf("Unmarshal(%s) = %v, want no error", asJSON(t, response), err)
	}
	return cluster, own, health.Judge([]*health.Report{received}, nil)
}

func resultsOfSteps(t *testing.T, s *op.Status) [len(copyingSteps)]string {
	cluster, own, judged := takeSteps(t, s)
	return [...]string{asJSON(t, cluster), asJSON(t, own), asJSON(t, judged)}
}

func asJSON(t *testing.T, v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		t.Fatalf("Marshal(%+v) = %v, want no error", v, err)
	}
	return string(text)
}

// fillFields gives everything in v a value that isn't zero, and each slice two different items.
func fillFields(t *testing.T, v reflect.Value, count *int) {
	*count++
	n := *count%100 + 1 // fits into each type

	switch kind := v.Kind(); {
	case kind == reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		fillFields(t, v.Elem(), count)
	case !v.CanSet():
		t.Fatalf("fillFields can't set an unexported field of type %s; add a case for its structure", v.Type())
	case kind == reflect.Struct:
		for _, field := range v.Fields() {
			fillFields(t, field, count)
		}
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fillFields(t, v.Index(0), count)
		fillFields(t, v.Index(1), count)
	case kind == reflect.Map:
		key, value := reflect.New(v.Type().Key()), reflect.New(v.Type().Elem())
		fillFields(t, key, count)
		fillFields(t, value, count)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key.Elem(), value.Elem())
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.String:
		v.SetString(fmt.Sprint("text", *count))
	case v.Type() == reflect.TypeFor[time.Duration](): // responses round it
		v.SetInt(int64(n) * int64(time.Second))
	case reflect.TypeOf(n).ConvertibleTo(v.Type()):
		v.Set(reflect.ValueOf(n).Convert(v.Type()))
	default:
		t.Fatalf("fillFields can't fill a %s; add a case for it", v.Type())
	}
}

// eachField visits the plain values in v, with paths such as Members[1].Name.
func eachField(v reflect.Value, path string, visit func(path string, field reflect.Value)) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			eachField(v.Elem(), path, visit)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			eachField(v.Field(i), strings.TrimPrefix(path+"."+v.Type().Field(i).Name, "."), visit)
		}
	case reflect.Slice:
		for i := range v.Len() {
			eachField(v.Index(i), fmt.Sprintf("%s[%d]", path, i), visit)
		}
	default:
		visit(path, v)
	}
}

// changeField inverts a bool, and clears any other value.
func changeField(field reflect.Value) (undo func()) {
	old := reflect.ValueOf(field.Interface())
	if field.Kind() == reflect.Bool {
		field.SetBool(!field.Bool())
	} else {
		field.SetZero()
	}
	return func() { field.Set(old) }
}

var sliceIndex = regexp.MustCompile(`\[\d+\]`)

// alwaysEmpty returns the paths of the fields that are zero in all values. It overwrites blank,
// which must have their type.
func alwaysEmpty(t *testing.T, blank any, values []any) []string {
	empty := map[string]bool{}
	fillFields(t, reflect.ValueOf(blank), new(0))
	eachField(reflect.ValueOf(blank), "", func(path string, _ reflect.Value) {
		empty[sliceIndex.ReplaceAllString(path, "")] = true
	})

	for _, v := range values {
		eachField(reflect.ValueOf(v), "", func(path string, field reflect.Value) {
			if !field.IsZero() {
				delete(empty, sliceIndex.ReplaceAllString(path, ""))
			}
		})
	}
	return slices.Sorted(maps.Keys(empty))
}

// entryFor returns the key of list that names a field, or a structure that contains it.
func entryFor(list map[string]string, path string) (key string, ok bool) {
	for name := range strings.SplitSeq(sliceIndex.ReplaceAllString(path, ""), ".") {
		key = strings.TrimPrefix(key+"."+name, ".")
		if list[key] != "" {
			return key, true
		}
	}
	return "", false
}
