package admincmd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/cli/command"
)

func newTLS(g *command.Globals) *cobra.Command {
	c := command.Parent(&cobra.Command{Use: "tls", Short: "Create and renew TLS certificates"})
	c.AddCommand(tlsInit(g.IO))
	return c
}

func tlsInit(io command.Stdio) *cobra.Command {
	var members, clients []string
	c := &cobra.Command{
		Use:   "init DIR",
		Short: "Create or renew a CA and the certificates of members and clients",
		Long: `Create a certificate authority (CA) in DIR, and a directory below it for each member and client. Copy each of
these directories to its machine, and use it as --tls-dir. Keep ca.key off the members.

The CA is valid for 10 years, and certificates for 2. A member's certificate is valid for its hosts and for localhost.

Another run creates what is missing, and renews everything in DIR that expires within 90 days or gets other hosts.`,
		Example: `  coord tls init certs --member n1=10.0.0.1,db1.example.com --member n2=10.0.0.2 --member n3=10.0.0.3 --client ops
  coord tls init certs`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 || args[0] == "" {
				return command.UsageError(c, errors.New("the directory is missing"))
			}
			return command.NoArgs(c, args[1:])
		},
		RunE: func(c *cobra.Command, args []string) error {
			dir, err := userfile.Path(args[0])
			if err != nil {
				return command.UsageError(c, err)
			}
			subjects, err := tlsSubjects(members, clients)
			if err != nil {
				return command.UsageError(c, err)
			}
			plan, err := certs.Prepare(dir, subjects, time.Now())
			if err != nil {
				return &command.Error{Code: command.ExitUsage, Err: err, Next: c.CommandPath() + " --help"}
			}
			if err := writeCertificates(plan); err != nil {
				return &command.Error{Code: command.ExitOther, Err: err}
			}
			return printCertificates(io, dir, plan)
		},
	}
	c.Flags().StringArrayVar(&members, "member", nil, "a member, and the hosts at which clients reach it, as `NAME[=HOST,...]`; can be repeated")
	c.Flags().StringSliceVar(&clients, "client", nil, "`NAME` of a client, whose identity is x509:CN=NAME; can be repeated")
	return c
}

func tlsSubjects(members, clients []string) (all []certs.Subject, err error) {
	for _, text := range members {
		s, err := certs.ParseMember(text)
		if err != nil {
			return nil, fmt.Errorf("--member: %w", err)
		}
		all = append(all, s)
	}
	for _, name := range clients {
		all = append(all, certs.Subject{Name: strings.TrimSpace(name)})
	}
	return all, nil
}

func writeCertificates(plan *certs.Plan) error {
	for name := range plan.Files {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			return err
		}
	}
	return command.ReplaceFiles(plan.Files)
}

func printCertificates(io command.Stdio, dir string, plan *certs.Plan) error {
	rows, changed := [][]string{{"PATH", "KIND", "ACTION", "EXPIRES", "HOSTS"}}, false
	for _, r := range plan.Results {
		rows = append(rows, []string{r.Path, r.Kind, r.Action, r.Expires.Format(time.DateOnly), command.Dash(strings.Join(r.Hosts, ","))})
		changed = changed || r.Action != "kept"
	}
	p := command.NewPrinter(&command.Globals{IO: io, Color: "never"})
	p.Table(rows)
	if changed {
		p.Line("Copy each directory to its machine, and use it as --tls-dir. Keep %s off the members.", filepath.Join(dir, certs.CAKeyFile))
	}
	return p.Flush()
}
