package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestWarnOfMemory(t *testing.T) {
	for flag, warns := range map[string]bool{
		"name=n1": false, "max-data=143MiB": false, "max-data=144MiB": true, "history-memory=128MiB": false, "history-memory=129MiB": true,
		"segment-size=1GiB": true, "max-subscriptions=500000": false, "max-subscriptions=700000": true, "max-body-memory=64GiB": false,
	} {
		c, flags := New(), pflag.NewFlagSet("", pflag.ContinueOnError)
		c.Register(flags)
		if err := flags.Parse([]string{"--" + flag}); err != nil {
			t.Fatal(err)
		}
		got := ""
		c.warnOfMemory(func(format string, args ...any) { got += fmt.Sprintf(format, args...) }, 256<<20)
		if option, _, _ := strings.Cut(flag, "="); strings.HasPrefix(got, option) != warns || (got != "") != warns {
			t.Errorf("--%s with 256 MiB of memory: the warning is %q; want one of that option: %v", flag, got, warns)
		}
	}
}
