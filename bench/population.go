package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/op"
)

// population is what a member holds beside the things that the small requests name.
type population struct {
	// Of other programs.
	nodes, acls, quotas, accounts, rules int
	recipes                              int // of each kind
	leases, sessions                     int // sessions are connected, on each of two ports
	watches                              int // of each session

	// Of the node, configuration, service, lock, election and queue that the requests name.
	siblings, versions, instances, pastHolders, items int
}

var (
	// Instances and past holders suffice to fill a response.
	almostEmpty = population{siblings: 10, versions: 1, instances: 30, pastHolders: 64, items: 1}

	crowded = population{
		nodes: 100_000, acls: 1000, quotas: 1000, accounts: 1000, rules: 1000, recipes: 1000,
		leases: 10_000, sessions: 500, watches: 50,
		siblings: 10_000, versions: 100, instances: 1000, pastHolders: 1000, items: 5000,
	}
)

// settle fills a member, and connects t to it.
func (p population) settle(t *tenant, at addresses) error {
	if err := p.addAccess(at.service); err != nil {
		return err
	}
	if err := t.connect(at); err != nil {
		return err
	}

	for _, add := range []func(*tenant) error{p.addNodes, p.addOthers, p.addOwn, p.addWatchers} {
		if err := add(t); err != nil {
			return err
		}
	}
	return nil
}

// inParallel calls f for 0 to n-1, from enough goroutines that writes share their syncs.
func inParallel(n int, f func(i int) error) error {
	errs := make([]error, min(n, fillers))
	var all sync.WaitGroup
	for first := range errs {
		all.Go(func() {
			for i := first; i < n && errs[first] == nil; i += fillers {
				errs[first] = f(i)
			}
		})
	}
	all.Wait()
	return cmp.Or(errs...)
}

const fillers = 16

// addAccess closes the cluster, and gives s the token of an account that is no administrator.
func (p population) addAccess(s *service) error {
	c, err := coord.New(coord.WithEndpoints("unix:" + s.socket()))
	if err != nil {
		return err
	}
	defer c.Close()

	ctx := context.Background()
	account := func(name, token string) error {
		who := spec.AccountName{Account: name}
		_, _, err := coord.Ask(ctx, c, spec.PutAccount, &spec.AccountSettings{AccountName: who})
		if err == nil {
			in := spec.TokenSettings{AccountName: who, Name: "a", Token: token}
			_, _, err = coord.Ask(ctx, c, spec.PutToken, &in)
		}
		return err
	}
	rule := func(path string, other spec.ACLEntry) error {
		acl := spec.ACL{other, {Scheme: "user", ID: tenantAccount, Perms: "cdrw"}}
		in := spec.RuleSettings{Path: path, ACL: acl}
		_, _, err := coord.Ask(ctx, c, spec.PutRule, &in)
		return err
	}

	s.token = spec.NewToken()
	return errors.Join(
		account(tenantAccount, s.token),
		rule("/", spec.ACLEntry{Scheme: "x509", ID: "CN=ops", Perms: "a"}),
		rule("/services", spec.ACLEntry{Scheme: "world", ID: "anyone", Perms: "r"}), // for DNS
		inParallel(p.accounts, func(i int) error { return account(team(i), spec.NewToken()) }),
		inParallel(p.rules, func(i int) error {
			return rule("/teams/"+team(i), spec.ACLEntry{Scheme: "user", ID: team(i), Perms: "cdrw"})
		}),
	)
}

func team(i int) string { return fmt.Sprintf("team%04d", i) }

func sibling(i int) string { return fmt.Sprintf("/app/n%05d", i) }

func (p population) addNodes(t *tenant) error {
	var all []op.Op
	add := func(path string, acl ...op.ACL) {
		all = append(all, &op.Create{Path: path, Data: []byte(smallValue), Parents: true, ACL: acl})
	}
	add(ownNode)
	for i := range p.siblings {
		add(sibling(i))
	}
	for i := range 3 {
		add(fmt.Sprintf("%s/d%d", smallDir, i))
	}
	for i := range p.nodes { // below the small directory, whose listing must not pay for them
		add(fmt.Sprintf("%s/d0/%d/%d", smallDir, i/100, i))
	}
	for i := range p.acls {
		add("/teams/"+team(i)+"/secret", op.ACL{Perms: op.AllPerm, Scheme: "user", ID: team(i)})
	}
	for i := range p.quotas {
		add("/teams/" + team(i) + "/data")
	}

	c, err := t.at.connect(0, time.Hour)
	if err != nil {
		return err
	}
	defer c.close()
	for some := range slices.Chunk(all, 500) {
		c.write(&op.Txn{Then: some})
		if _, err := c.call(); err != nil {
			return err
		}
	}
	return nil
}

func (p population) addOthers(t *tenant) error {
	for _, kind := range []struct {
		n             int
		request, body string // # stands for a name
	}{
		{p.quotas, "PUT /v1/nodes/teams/#/data?quota", `{"hard_count":1000}`},
		{p.leases, "POST /v1/leases", `{"ttl":"1h"}`},
		{p.recipes, "POST /v1/locks/#?ttl=1h", ""},
		{p.recipes, "POST /v1/elections/#?ttl=1h", ""},
		{p.recipes, "POST /v1/counters/#?add=1", ""},
		{p.recipes, "POST /v1/queues/#/items", smallValue},
		{p.recipes, "PUT /v1/config/#", `{"values":{"key":"1"}}`},
		{p.recipes, "PUT /v1/services/#/instances/a", instance(0, "v1")},
	} {
		if err := inParallel(kind.n, func(i int) error {
			_, err := t.fetch(strings.Replace(kind.request, "#", team(i), 1), kind.body, nil)
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

// instance returns the body of a registration with a lease of its own.
func instance(i int, tag string) string {
	const body = `{"address":"127.1.%d.%d","port":80,"tags":[%q],"meta":{"zone":"a"},"ttl":"1h"}`
	return fmt.Sprintf(body, i/250, 1+i%250, tag)
}

func (p population) addOwn(t *tenant) error {
	register := func(service string, i int) error {
		tag := "v1"
		if i < 3 {
			tag = "canary"
		}
		request := fmt.Sprintf("PUT /v1/services/%s/instances/i%04d", service, i)
		_, err := t.fetch(request, instance(i, tag), nil)
		return err
	}
	err := errors.Join(
		inParallel(p.instances, func(i int) error { return register("web", i) }),
		inParallel(3, func(i int) error { return register("db", i) }),
		inParallel(p.items, func(int) error {
			_, err := t.fetch("POST /v1/queues/jobs/items", smallValue, nil)
			return err
		}),
	)

	for i := 0; i < p.versions && err == nil; i++ {
		err = t.ask("PUT /v1/config/app", fmt.Sprintf(`{"values":{"key":"%03d"}}`, i), nil)
	}
	for i := 0; i < p.pastHolders && err == nil; i++ {
		err = errors.Join(t.takeAndRelease("POST /v1/locks/app", ""), t.takeAndRelease("POST /v1/elections/app", ""))
	}
	return errors.Join(err,
		t.askInLease("POST /v1/elections/app", "", nil),
		t.askInLease("PUT /v1/services/web/instances/own", ownInstance, nil),
	)
}

// addWatchers connects sessions that watch the siblings, which never change.
func (p population) addWatchers(t *tenant) error {
	for i := range p.sessions {
		path := func(k int) string { return sibling((i*p.watches + k) % p.siblings) }
		c, err := t.at.connect(i, time.Hour)
		if err != nil {
			return err
		}
		t.closers = append(t.closers, c.close)
		if err := c.watchAll(p.watches, path); err != nil {
			return err
		}
		go c.drain()

		z, err := t.dialZooKeeper()
		if err != nil {
			return err
		}
		t.closers = append(t.closers, z.close)
		for k := range p.watches {
			z.request(zkGetData, watched(path(k)))
		}
		for range p.watches {
			if _, err := z.call(); err != nil {
				return err
			}
		}
	}
	return nil
}
