package command

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/server/config"
)

// contextExplain returns the command that shows the global flags and where their values come from.
func contextExplain(g *Globals) *cobra.Command {
	return g.WithFlags(&cobra.Command{
		Use:   "explain",
		Short: "Show the settings of this command line tool, and where each comes from",
		Long: `Show the settings of this command line tool, and where each comes from. It sends no request.
"coord contexts --help" has the order of the sources.`,
		Example: "  coord contexts explain\n  COORD_TIMEOUT=3s coord contexts explain -o json",
		Args:    NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := g.Prepare(c); err != nil {
				return err
			}
			if _, err := loadContexts(); err != nil { // a command with its own endpoints goes on without it
				return err
			}
			return g.explain()
		},
	})
}

// origin describes the source of a setting. Scripts may compare these texts.
func (g *Globals) origin(name string) string {
	switch g.from[name] {
	case byFlag:
		return "--" + name
	case byVariable:
		return config.EnvName(name)
	case byContext:
		return "context " + g.context
	case byOuter:
		return "outer command"
	case byDataDir:
		return "COORD_DATA_DIR"
	}
	if name == "context" && g.context != "" {
		return "coord context use"
	}
	return "default"
}

func (g *Globals) explain() (err error) {
	p := NewPrinter(g)
	rows := [][]string{{"SETTING", "VALUE", "FROM"}}
	form := map[string]map[string]string{}
	add := func(name, value, from string) {
		rows = append(rows, []string{name, Plain(value), from})
		form[name] = map[string]string{"value": value, "from": from}
	}

	g.flags.VisitAll(func(f *pflag.Flag) {
		value := f.Value.String()
		if f.Name == "endpoints" {
			value = shownEndpoints(g.Endpoints)
		}
		add(f.Name, value, g.origin(f.Name))
	})
	for _, name := range []string{"password", "token"} {
		switch {
		case *g.setting(name) == "":
			add(name, "", "default")
		case name == "token" && g.tokenFile != "":
			add(name, "(set)", "token-file")
		default:
			add(name, "(set)", g.origin(name))
		}
	}

	if g.Output == "json" {
		err = p.Encode(form)
	} else {
		p.Table(rows)
	}
	if err != nil {
		return err
	}
	return p.Flush()
}

// shownEndpoints returns endpoints that weren't checked, without the secrets that a user may have written into them.
func shownEndpoints(list []string) string {
	shown := make([]string, len(list))
	for i, text := range list {
		shown[i] = endpoint.Redacted(text)
	}
	return spec.HideTokens(strings.Join(shown, ","))
}
