package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

// Each system reports in its own way whether a member is the leader. Clients connect to the leader of each system.

func (s *service) leads() bool {
	client := http.Client{Transport: &http.Transport{TLSClientConfig: s.tls, DisableKeepAlives: true}}
	resp, err := client.Get(s.scheme("http") + s.addr + "/readyz?leader")
	if err != nil {
		return false
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

func (z *zookeeper) leads() bool {
	nc, err := net.Dial("tcp", z.addr)
	if err != nil {
		return false
	}
	defer nc.Close()
	fmt.Fprint(nc, "srvr")
	text, _ := io.ReadAll(nc)
	return strings.Contains(string(text), "Mode: leader")
}

func (e *etcd) leads() bool {
	c, err := e.client()
	if err != nil {
		return false
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	s, err := c.Status(ctx, e.addr)
	return err == nil && s.Leader == s.Header.MemberId
}
