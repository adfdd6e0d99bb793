package holders

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestManualHasTheSameExceptions(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/grants.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "### When two holders can overlap")
	section, _, _ = strings.Cut(section, "\n#")

	var documented, tested []string
	for _, m := range regexp.MustCompile(`(?m)^- \*\*(.*?)\*\*`).FindAllStringSubmatch(section, -1) {
		documented = append(documented, m[1])
	}
	for _, e := range Endings {
		if e.Exception != "" && !slices.Contains(tested, e.Exception) {
			tested = append(tested, e.Exception)
		}
	}

	if !slices.Equal(documented, tested) {
		t.Errorf("the manual has the exceptions %q, and the table %q", documented, tested)
	}
}

func TestJudgeFindsFaults(t *testing.T) {
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0) }
	for want, c := range map[string]struct {
		Ending
		Cell
	}{
		"never stopped": {Ending{}, Cell{Successor: at(1)}},
		"never began":   {Ending{}, Cell{Stopped: at(1)}},
		"told to stop":  {Ending{Harmless: true}, Cell{at(1), at(3), at(3)}},
		"two holders":   {Ending{}, Cell{at(1), at(3), at(2)}},
		"to notice":     {Ending{Exception: Force}, Cell{at(20), at(22), at(1)}},
		"nobody worked": {Ending{Within: prompt}, Cell{at(1), at(3), at(7)}},
	} {
		if err := c.Judge(c.Cell, 0); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Judge(%+v) = %v, want an error with %q", c, err, want)
		}
	}
}
