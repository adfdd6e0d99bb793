package servecmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/lab"
	"github.com/coord-kv/coord/internal/lab/cluster"
	"github.com/coord-kv/coord/internal/server"
)

const labAddress = "127.0.0.1:7060"

func newLab(io command.Stdio) *cobra.Command {
	c := &cobra.Command{
		Use:   "lab",
		Short: "See consistency models hold and break on a real cluster",
		Long: `Open a page that shows consistency models hold and break. The lab has its own cluster of three members in
memory, and controls their links, processes and clocks. Only this machine can use it. Press Ctrl-C to stop it.

The subcommands change the cluster of a running lab, as the buttons of the page do.`,
		Example: "  coord lab\n  coord lab cut n3",
	}
	listen := c.Flags().String("listen", labAddress, "loopback address of the page")
	noBrowser := c.Flags().Bool("no-browser", false, "don't open the page in a browser")
	command.Parent(c).RunE = func(c *cobra.Command, args []string) error {
		if len(args) > 0 {
			return command.NoCommand(c, args)
		}
		return serveLab(c, io, *listen, !*noBrowser && command.IsTerminal(io.Out))
	}
	for _, v := range lab.Verbs {
		c.AddCommand(labCommand(v.Name+" MEMBER", v.Help, "n3", func(c *cobra.Command, args []string) error {
			return changeLabMember(c, args[0], v.Change)
		}))
	}
	c.AddCommand(newLabClock(), newLabReset(io))
	return c
}

func serveLab(c *cobra.Command, io command.Stdio, address string, browse bool) error {
	host, port, err := net.SplitHostPort(address)
	if err != nil || !frontend.IsLoopback(address) {
		return command.UsageError(c, fmt.Errorf("--listen %q: the lab listens only on loopback; use an address such as %s", address, labAddress))
	}
	if net.ParseIP(host) == nil {
		host = "127.0.0.1"
	}
	ln, err := server.Listen(net.JoinHostPort(host, port))
	if err != nil {
		return &command.Error{Code: 1, Err: errors.New("couldn't start the lab"), Why: err.Error(), Next: "coord lab --listen 127.0.0.1:0"}
	}
	l := lab.New()
	defer l.Close()
	web := &http.Server{Handler: l, ReadHeaderTimeout: 10 * time.Second}
	defer context.AfterFunc(c.Context(), func() { web.Close() })()
	page := "http://" + ln.Addr().String() + "/"
	fmt.Fprintf(io.Out, "The consistency lab is at %s\nPress Ctrl-C to stop.\n", page)
	if browse {
		go openBrowser(page)
	}
	if err := web.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// openBrowser ignores errors, because the address is printed too.
func openBrowser(page string) {
	switch {
	case runtime.GOOS == "darwin":
		exec.Command("open", page).Run()
	case runtime.GOOS == "windows":
		exec.Command("rundll32", "url.dll,FileProtocolHandler", page).Run()
	case os.Getenv("DISPLAY")+os.Getenv("WAYLAND_DISPLAY") != "":
		exec.Command("xdg-open", page).Run()
	}
}

// labCommand returns a command that asks a running lab. It takes the arguments that use names.
func labCommand(use, help, example string, run func(*cobra.Command, []string) error) *cobra.Command {
	words := strings.Fields(use)
	c := &cobra.Command{Use: use, Short: help, Example: "  coord lab " + words[0] + " " + example, RunE: run}
	c.Args = func(c *cobra.Command, args []string) error {
		names := words[1:]
		if len(args) < len(names) && names[len(args)][0] != '[' {
			return command.UsageError(c, fmt.Errorf("the %s is missing", strings.ToLower(names[len(args)])))
		}
		return command.NoArgs(c, args[min(len(args), len(names)):])
	}
	c.Flags().String("lab", "", "URL of the lab's page (default: COORD_LAB, or http://"+labAddress+")")
	return c
}

func newLabClock() *cobra.Command {
	const help = "Set the speed of a member's clock, from 0.25 to 4"
	return labCommand("clock MEMBER SPEED", help, "n3 0.5", func(c *cobra.Command, args []string) error {
		speed, err := strconv.ParseFloat(args[1], 64)
		f := cluster.Faults{Clock: speed}
		if err != nil || f.Check() != nil {
			return command.UsageError(c, fmt.Errorf("speed %q: use a number from 0.25 to 4", args[1]))
		}
		return changeLabMember(c, args[0], f)
	})
}

func newLabReset(io command.Stdio) *cobra.Command {
	const help = "Start a new cluster with a scenario's initial value, and print its URLs"
	start := lab.Start{Scenario: "free", Manual: true}
	c := labCommand("reset [SCENARIO]", help, "stale-read", func(c *cobra.Command, args []string) error {
		if len(args) > 0 {
			start.Scenario = args[0]
		}
		members, err := askLab(c, "POST", "/run", start)
		if err == nil {
			fmt.Fprintf(io.Out, "n1=%s\nn2=%s\nn3=%s\n", members["n1"], members["n2"], members["n3"])
		}
		return err
	})
	c.Flags().Uint32Var(&start.Seed, "seed", 1, "determines the latencies of the links")
	return c
}

func changeLabMember(c *cobra.Command, member string, f cluster.Faults) error {
	_, err := askLab(c, "PUT", "/members/"+url.PathEscape(member), f)
	return err
}

// askLab sends a change to the lab, and returns the URLs of the members.
func askLab(c *cobra.Command, method, path string, change any) (map[string]string, error) {
	base := cmp.Or(c.Flag("lab").Value.String(), os.Getenv("COORD_LAB"), labAddress)
	if !strings.Contains(base, "://") {
		base = "http://" + base
	}
	body, _ := json.Marshal(change)
	req, err := http.NewRequestWithContext(c.Context(), method, strings.TrimSuffix(base, "/")+path, bytes.NewReader(body))
	if err != nil || !frontend.IsLoopback(req.Host) {
		return nil, command.UsageError(c, fmt.Errorf("--lab %q: use the URL of the lab's page on this machine, such as http://%s", base, labAddress))
	}
	noLab := &command.Error{Code: command.ExitUnavailable, Err: fmt.Errorf("no lab answers at %s", base), Next: "coord lab"}
	resp, err := (&http.Client{Timeout: 3 * time.Minute}).Do(req)
	if err != nil {
		noLab.Why = errors.Unwrap(err).Error()
		return nil, noLab
	}
	defer resp.Body.Close()
	var answer struct {
		Detail  string
		Members map[string]string
	}
	switch err := json.NewDecoder(resp.Body).Decode(&answer); {
	case err != nil || resp.StatusCode == http.StatusNotFound:
		noLab.Why = "another server answers there, with " + resp.Status
		return nil, noLab
	case resp.StatusCode == http.StatusBadRequest:
		return nil, command.UsageError(c, errors.New(answer.Detail))
	case resp.StatusCode != http.StatusOK:
		return nil, &command.Error{Code: command.ExitConflict, Err: errors.New(answer.Detail)}
	}
	return answer.Members, nil
}
