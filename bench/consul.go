package main

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
)

// consul is used through its HTTP API. It processes the requests of a connection one at a time.
type consul struct{ addr string }

func (s *consul) name() string    { return "consul" }
func (s *consul) webAddr() string { return s.addr }

// consulCommand uses the fastest timing of Raft that Consul allows.
func consulCommand(binary, data string, all []ports, i int) *exec.Cmd {
	config := fmt.Sprintf(`ports { http = %d, server = %d, serf_lan = %d, serf_wan = -1, dns = -1 }
		performance { raft_multiplier = 1 }
		disable_update_check = true`, all[i].client, all[i].peer, all[i].election)
	cmd := exec.Command(binary, "agent", "-server", "-node", memberName(i), "-data-dir", data, "-bind", "127.0.0.1",
		"-bootstrap-expect", fmt.Sprint(len(all)), "-log-level", "err", "-retry-interval", "200ms", "-hcl", config)
	if len(all) > 1 {
		cmd.Args = append(cmd.Args, "-retry-join", loopback(all[(i+1)%len(all)].election))
	}
	return cmd
}

func (s *consul) webRequest(o operation, i int) (method, target, body string) {
	switch o {
	case opCreate, opFill:
		return "PUT", "/v1/kv" + newKey(o, i), hundred
	case opSet, opWebPut:
		return "PUT", "/v1/kv" + key(i), hundred
	case opGetFresh:
		return "GET", "/v1/kv" + key(i) + "?raw&consistent", ""
	}
	return "GET", "/v1/kv" + key(i) + "?raw&stale", ""
}

func (s *consul) prepare(n int) error {
	c, err := dialWeb(s)
	if err != nil {
		return err
	}
	defer c.close()
	for i := 0; i < n && err == nil; i++ {
		err = once(c, opSet, i)
	}
	return err
}

type consulConn struct {
	*webConn
	session struct{ ID string } // opened by the first lock
}

func (s *consul) dial(int) (conn, error) {
	c, err := dialWeb(s)
	if err != nil {
		return nil, err
	}
	return &consulConn{webConn: c.(*webConn)}, nil
}

func (c *consulConn) lock() error {
	if c.session.ID == "" {
		body, err := c.call("PUT", "/v1/session/create", `{"TTL":"60s"}`)
		if err != nil {
			return err
		}
		if err := json.Unmarshal(body, &c.session); err != nil {
			return err
		}
	}
	for _, step := range []string{"?acquire=", "?release="} {
		body, err := c.call("PUT", "/v1/kv/bench/lock-"+c.session.ID+step+c.session.ID, hundred)
		if err != nil {
			return err
		}
		if !strings.HasPrefix(string(body), "true") {
			return fmt.Errorf("the answer to %s is %s", step, body)
		}
	}
	return nil
}
