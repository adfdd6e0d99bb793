package move

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
)

var mistakes = flag.Bool("mistakes", false, "run TestMistakes, which takes a quarter of an hour")

// operator makes a mistake, and then does what the script says.
type operator struct {
	*site
	written []string
}

// write creates a node that must exist from now on.
func (o *operator) write(machine string) {
	o.t.Helper()
	c := connect(o.t, machine+":2181", zkclient.Session{})
	o.written = append(o.written, call(o.t, c, jute.OpCreate, create("/written-", nil, op.OpenACL, jute.PersistentSequential)).Body.String())
	call(o.t, c, jute.OpCloseSession, nil)
}

func (o *operator) expectWritten() {
	o.t.Helper()
	reader := connect(o.t, "zk3:2181", zkclient.Session{})
	call(o.t, reader, jute.OpSync, text("/"))
	for _, path := range o.written {
		call(o.t, reader, jute.OpExists, jute.AppendBool(text(path), false))
	}
	call(o.t, reader, jute.OpCloseSession, nil)
}

// refuses expects a failure that has left a service untouched.
func (o *operator) refuses(service, args, pattern string, env ...string) {
	o.t.Helper()
	started := func() (all []string) {
		for _, machine := range machines {
			all = append(all, o.on(machine, "systemctl show -p ActiveState -p InvocationID "+service))
		}
		return all
	}
	before := started()
	o.fails(args, pattern, env...)
	if after := started(); fmt.Sprint(after) != fmt.Sprint(before) {
		o.t.Fatalf("move.sh %s has stopped %s: %q, want %q", args, service, after, before)
	}
}

// edit changes a file on a machine with a script of sed, until repair is called.
func (o *operator) edit(machine, file, script string) (repair func()) {
	o.t.Helper()
	o.on(machine, fmt.Sprintf("cp -p %s /root/saved; sed -i '%s' %[1]s", file, script))
	return func() { o.on(machine, "cp -p /root/saved "+file) }
}

func (o *operator) toCoord() {
	o.t.Helper()
	o.run("standby")
	o.run("cut-over")
	o.write("zk1")
}

const (
	coordFile = "/etc/coord.yaml"
	zooEnv    = "/etc/zookeeper/conf/environment"
	shortWait = "START_TIME_OF_TEST=20s"
)

// TestMistakes: whatever goes wrong, a service keeps serving or comes back, the script's advice works, and no write is lost.
func TestMistakes(t *testing.T) {
	if !*mistakes {
		t.Skip("the test needs -mistakes")
	}
	for _, c := range []struct {
		name string
		make func(o *operator)
	}{
		{"no port", func(o *operator) {
			defer o.edit("zk3", coordFile, "/^zk-listen/d")()
			o.refuses("zookeeper", "standby", "zk3: .*no ZooKeeper port")
		}},
		{"port on loopback", func(o *operator) {
			defer o.edit("zk2", coordFile, "s/0.0.0.0:2181/127.0.0.1:2181/")()
			o.refuses("zookeeper", "import", `zk2: .*set it to ":2181"`)
		}},
		{"keytab of another user", func(o *operator) {
			o.on("zk2", "install -o zookeeper -m 600 /dev/null /etc/zookeeper.keytab")
			defer o.edit("zk2", coordFile, "$a zk-keytab: /etc/zookeeper.keytab")()
			o.refuses("zookeeper", "import", "zk2: .*zookeeper.keytab")
		}},
		{"file that the unit hides", func(o *operator) {
			o.on("zk1", `install -d /home/ann; echo 'ann: "secret"' >/home/ann/users.yaml`)
			defer o.edit("zk1", coordFile, "$a zk-sasl-users: /home/ann/users.yaml")()
			o.refuses("zookeeper", "import", "zk1: .*users.yaml")
		}},
		{"members can't meet", func(o *operator) {
			for _, machine := range machines {
				defer o.edit(machine, coordFile, "s/^peer-listen:.*/peer-listen: 0.0.0.0:7072/")()
			}
			o.refuses("zookeeper", "import", "must reach each other", shortWait)
		}},
		{"wrong settings", func(o *operator) {
			defer o.local("sed -i /MISTAKE/d site.sh")
			for setting, pattern := range map[string]string{
				"ZOO_UNIT=zookeeper-server": "can't use the unit", "COORD_DIR=/var/lib/coord2": "must be the data-dir",
				"CLIENT_PORT=localhost:2182": "CLIENT_PORT", "SERVERS=(zk1 zk2 zk33)": "zk33 can't be reached",
			} {
				o.local("sed -i /MISTAKE/d site.sh; echo '" + setting + " # MISTAKE' >>site.sh")
				o.refuses("zookeeper", "standby", pattern)
			}
		}},
		{"unit that requires ZooKeeper", func(o *operator) {
			o.on("zk2", `printf '[Unit]\nRequires=zookeeper.service\n[Service]\nExecStart=sleep infinity\n' >/etc/systemd/system/kafka.service; systemctl start kafka`)
			o.refuses("zookeeper", "standby", "zk2: .*kafka.service")
			o.on("zk2", "sed -i s/Requires/After/ /etc/systemd/system/kafka.service; systemctl daemon-reload")
			o.toCoord()
			o.on("zk2", "systemctl is-active kafka; systemctl stop kafka")
		}},
		{"ZooKeeper started by hand", func(o *operator) {
			machine, _ := o.follower()
			o.on(machine, "systemctl stop zookeeper; SYSTEMCTL_SKIP_REDIRECT=1 /etc/init.d/zookeeper start")
			o.expectService("zookeeper", machine)
			o.refuses("zookeeper", "import", machine+": .*hasn't started it")
			o.on(machine, "SYSTEMCTL_SKIP_REDIRECT=1 /etc/init.d/zookeeper stop; systemctl restart zookeeper")
		}},
		{"coord started too early", func(o *operator) {
			o.onAll("rm -rf /var/backups/coord-move /var/lib/coord/.[a-z]*; systemctl enable --now coord") // as before the first move
			o.refuses("zookeeper", "standby", "move the files away")
			o.onAll("systemctl disable --now coord; mv -t $(mktemp -d) /var/lib/coord/[!l]*")
			o.run("standby")
		}},
		{"options changed after the standby began", func(o *operator) {
			o.run("standby")
			defer o.edit("zk3", coordFile, "s/0.0.0.0:2181/0.0.0.0:2182/")()
			o.on("zk3", "systemctl restart coord")
			o.refuses("zookeeper", "cut-over", `zk3: .*set it to ":2181"`)
		}},
		{"SASL names appear during the standby", func(o *operator) {
			for _, machine := range machines {
				defer o.edit(machine, zooEnv, `$a JAVA_OPTS="$JAVA_OPTS -Dzookeeper.authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider"`)()
			}
			o.onAll("systemctl restart zookeeper")
			o.expectService("zookeeper", machines...)
			o.write("zk1")
			o.run("standby")
			c := connect(o.t, "zk1:2181", zkclient.Session{})
			call(o.t, c, jute.OpCreate, create("/sasl", nil, []op.ACL{testerACL, {Perms: op.Read, Scheme: "sasl", ID: "ann"}}, jute.Ephemeral))
			o.onAll("timeout 60 sh -c 'until journalctl -u coord | grep -q \"SASL names\"; do sleep 0.2; done'")
			o.refuses("zookeeper", "cut-over", "ACLs have SASL names")
			call(o.t, c, jute.OpCloseSession, nil)
		}},
		{"steps in the wrong order", func(o *operator) {
			o.refuses("zookeeper", "cut-over", "there is no standby")
			o.run("standby")
			o.toCoord()
			o.run("cut-over")
			for _, step := range []string{"check", "standby", "import"} {
				o.refuses("coord", step, "coord serves already")
			}
			defer o.local("sed -i /MISTAKE/d site.sh")
			o.local("echo 'SERVERS=(zk1 zk2 zk33) # MISTAKE' >>site.sh")
			o.fails("check-back", "zk33 isn't checked")
			o.local("echo 'SERVERS=(zk1 zk2) # MISTAKE' >>site.sh")
			o.refuses("coord", "back", "has 3 voters, but SERVERS only 2")
		}},
		{"interrupt that ends ssh too", func(o *operator) {
			o.onAll(`printf '#!/bin/sh\n[ $1 != restore ] || sleep 8\nexec /usr/bin/coord "$@"\n' | install /dev/stdin /usr/local/bin/coord`)
			o.refuses("zookeeper", "standby", "was interrupted", fault(" import-standby:", "setsid -f sh -c 'sleep 3; kill -TERM -$SCRIPT' >/dev/null 2>&1 3>&-")...)
			o.onAll("rm /usr/local/bin/coord; while pgrep -f '^/bin/sh.*restore'; do sleep 1; done")
			o.onAll("! ls /var/lib/coord/wal-*")
			o.run("standby")
		}},
		{"election during the standby", func(o *operator) {
			o.run("standby")
			o.onAll("systemctl restart zookeeper")
			o.expectService("zookeeper", machines...)
			o.refuses("zookeeper", "cut-over", `the standby has ended.*next: \./move.sh back`)
		}},
		{"reboot during the standby", func(o *operator) {
			o.run("standby")
			machine, _ := o.follower()
			o.local("power " + machine + " off; power " + machine + " on")
			o.expectService("zookeeper", machine)
			o.run("cut-over")
			o.expectOnly("coord")
		}},
		{"dead server at the cut-over", func(o *operator) {
			o.run("standby")
			machine, rest := o.follower()
			o.local("power " + machine + " off")
			if out := o.run("cut-over"); strings.Count(out, "can't be reached") != 1 {
				o.t.Errorf("the script must ask %s once", machine)
			}
			o.write(rest[0])
			o.local("power " + machine + " on")
			o.on(machine, "systemctl stop coord; systemctl restart zookeeper") // as if ZooKeeper had been the first at the port
			o.refuses("coord", "back", machine+": .*ZooKeeper is running")
			o.on(machine, "systemctl start coord")
			o.run("open")
			o.expectOnly("coord")
		}},
		{"terminal closed in the cut-over", func(o *operator) {
			o.run("standby")
			o.fails("cut-over", "stopping ZooKeeper", fault(" halt:", "kill -HUP $SCRIPT")...)
			o.expectOnly("coord")
		}},
		{"interrupt on the way back", func(o *operator) {
			o.toCoord()
			o.fails("back", "was interrupted: coord serves", fault(" give-files:", "kill -TERM $SCRIPT")...)
			o.expectOnly("coord")
			o.write("zk2")
			o.fails("back", "was interrupted: ZooKeeper serves", fault(" start-zookeeper:", "kill -TERM $SCRIPT")...)
			o.expectOnly("zookeeper")
		}},
		{"ZooKeeper's files aren't ready for the way back", func(o *operator) {
			o.toCoord()
			o.on("zk3", "chown root: /var/lib/zookeeper; chmod 755 /var/lib/zookeeper")
			o.refuses("coord", "back", "zk3: .*permission denied")
			o.on("zk3", "chown zookeeper: /var/lib/zookeeper")

			o.on("zk2", "mv /var/lib/zookeeper /root; mkdir /var/lib/zookeeper; mount -t tmpfs -o size=4k,uid=zookeeper none /var/lib/zookeeper; echo 2 >/var/lib/zookeeper/myid")
			o.refuses("coord", "back", "zk2: .*no space left")
			o.on("zk2", "umount /var/lib/zookeeper; mv -T /root/zookeeper /var/lib/zookeeper")

			o.on("zk1", `install -o coord -m 600 /dev/null /etc/given.keytab; printf 'Server {\n keyTab="/etc/given.keytab";\n};\n' >/etc/jaas.conf`)
			repair := o.edit("zk1", zooEnv, `$a JAVA_OPTS="$JAVA_OPTS -Djava.security.auth.login.config=/etc/jaas.conf"`)
			o.refuses("coord", "back", "zk1: .*can't read /etc/given.keytab")
			repair()

			o.on("zk2", "systemctl mask zookeeper")
			o.refuses("coord", "back", "zk2: .*masked")
			o.on("zk2", "systemctl unmask zookeeper")
		}},
		{"Java doesn't start", func(o *operator) {
			o.toCoord()
			for _, machine := range machines {
				defer o.edit(machine, zooEnv, "$a JAVA_OPTS=-XX:+UseConcMarkSweepGC")()
			}
			o.fails("back", "has failed: .*coord serves on zk1 zk2 zk3", shortWait)
			o.expectOnly("coord")
			o.write("zk1")
		}},
		{"dead server on the way back", func(o *operator) {
			o.toCoord()
			o.local("power zk1 off")
			o.run("back")
			o.write("zk2")
			o.local("power zk1 on")
			o.fails("standby", `way back isn't complete.*next: \./move.sh back`)
		}},
		{"member that doesn't stop", func(o *operator) {
			o.toCoord()
			const dropIn = "/run/systemd/system/coord.service.d"
			o.on("zk2", "mkdir "+dropIn+`; printf '[Service]\nTimeoutStopSec=infinity\nExecStop=+sh -c "while [ -e `+dropIn+` ]; do sleep 1; done"\n' >`+
				dropIn+"/hang.conf; systemctl daemon-reload")
			out, err := o.try("back", "START_TIME_OF_TEST=1m")
			o.on("zk2", "rm -r "+dropIn+"; systemctl daemon-reload")
			if err != nil || !strings.Contains(out, "zk2 hasn't finished its step") {
				o.t.Fatalf("move.sh back: %v, want success without zk2", err)
			}
			o.write("zk1")
		}},
		{"WORK is full", func(o *operator) {
			const work = "/var/backups/coord-move"
			const fill = "mkdir -p " + work + "; mount -t tmpfs -o size=4k none " + work + "; echo full >" + work + "/other"
			o.on("zk3", fill)
			o.refuses("zookeeper", "check", "zk3: .*no space left")
			o.on("zk3", "umount "+work)
			o.toCoord()
			o.on("zk3", fill)
			o.refuses("coord", "check-back", "zk3: .*"+work+": no space left")
			o.on("zk3", "umount "+work)
		}},
		{"volumes of a majority aren't mounted", func(o *operator) {
			o.toCoord()
			o.on("zk3", "systemctl stop coord")
			o.expectService("coord", "zk1", "zk2")
			o.write("zk1")
			for _, machine := range machines[:2] {
				o.on(machine, "systemctl mask --now --runtime coord; mount -t tmpfs -o uid=coord,mode=700 none /var/lib/coord")
			}
			o.fails("back", "1 of 3 voters.*empty or damaged: zk1, zk2.*--minority")
			for _, machine := range machines[:2] {
				o.on(machine, "systemctl stop coord; umount /var/lib/coord; systemctl unmask --runtime coord")
			}
		}},
	} {
		passed := t.Run(c.name, func(t *testing.T) {
			o := &operator{site: newSite(t)}
			o.write("zk1")
			c.make(o)
			o.run("back")
			o.expectOnly("zookeeper")
			o.expectWritten()
		})
		if !passed {
			return // the state of the machines is unknown
		}
	}
}
