package command

import (
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/server/config"
)

// Explain returns the command that shows the global flags and where their values come from.
func Explain(g *Globals) *cobra.Command {
	return g.WithFlags(&cobra.Command{
		Use:   "explain",
		Short: "Show the settings of this command line tool, and where each comes from",
		Long: `Show the settings of this command line tool, and where each comes from: a flag, an environment
variable, a context or the default, in this order of precedence. It sends no request.`,
		Example: "  coord contexts explain\n  COORD_TIMEOUT=3s coord contexts explain -o json",
		Args:    NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			said := map[string]string{}
			c.Flags().VisitAll(func(f *pflag.Flag) {
				env := config.EnvName(f.Name)
				switch {
				case f.Changed:
					said[f.Name] = "--" + f.Name
				case os.Getenv(env) != "":
					said[f.Name] = env
				}
			})
			if err := g.Prepare(c); err != nil {
				return err
			}
			return g.explain(said)
		},
	})
}

// explain prints the settings. said has the source of each one that doesn't come from a context or the default.
func (g *Globals) explain(said map[string]string) error {
	all, err := loadContexts()
	if err != nil {
		return err
	}
	name := all.Current
	if g.context != "" {
		name = g.context
	}
	used := name != "" && said["endpoints"] == ""
	p := NewPrinter(g)
	rows := [][]string{{"SETTING", "VALUE", "FROM"}}
	form := map[string]map[string]string{}
	add := func(name, value, from string) {
		rows = append(rows, []string{name, Plain(value), from})
		form[name] = map[string]string{"value": value, "from": from}
	}
	g.flags.VisitAll(func(f *pflag.Flag) {
		value, from := f.Value.String(), said[f.Name]
		switch {
		case from != "":
		case used && f.Name == "endpoints", used && (f.Name == "user" || f.Name == "tls-dir" || f.Name == "token-file") && value != "":
			from = "context " + name
		case f.Name == "endpoints" && strings.HasPrefix(g.Endpoints[0], "unix:"):
			from = "COORD_DATA_DIR"
		case f.Name == "context" && name != "":
			from = "coord context use" // scripts may compare this value, so it keeps the singular
		default:
			from = "default"
		}
		switch f.Name {
		case "endpoints":
			value = shownEndpoints(g.Endpoints)
		case "context":
			value = name
		}
		add(f.Name, value, from)
	})
	addSecret := func(what, value string) {
		switch env := config.EnvName(what); {
		case value == "":
			add(what, "", "default")
		case what == "token" && g.tokenFile != "":
			add(what, "(set)", "token-file")
		case os.Getenv(env) != "":
			add(what, "(set)", env)
		default:
			add(what, "(set)", "context "+name)
		}
	}
	addSecret("password", g.password)
	addSecret("token", g.token)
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
