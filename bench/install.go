package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const (
	etcdServer  = "go.etcd.io/etcd/server/v3"
	etcdVersion = "v3.7.3"
)

// install builds coord, installs the other systems unless a flag names their binary, and records their versions.
func (b *bench) install() error {
	cache, err := os.UserCacheDir()
	if err != nil {
		return err
	}
	cache = filepath.Join(cache, "coord-bench")
	if err := b.provide("coord", filepath.Join(b.dir, "coord"), b.root, "env CGO_ENABLED=0 go build -o FILE ./cmd/coord"); err != nil { // as in a release
		return err
	}
	b.noteVersion("Go", "go", "version")
	for _, name := range b.among(peers) {
		switch name {
		case "coord-old":
			if b.binaries[name] == "" {
				return errors.New("the system coord-old needs -old")
			}
		case "zookeeper":
			err = b.provide(name, zookeeperJar, ".", "apt-get update -qq", "apt-get install -y -qq --no-install-recommends zookeeper")
			b.noteVersion("ZooKeeper", "dpkg-query", "--show", "libzookeeper-java")
			b.noteVersion("Java", "java", "--version")
		case "etcd": // "go install" refuses the module because of its replace directives
			err = b.provide(name, filepath.Join(cache, "etcd-"+etcdVersion), b.dir,
				"go mod init build",
				"env GOWORK=off go get "+etcdServer+"@"+etcdVersion, // b.dir may be below bench/go.work
				"env GOWORK=off go build -o FILE "+etcdServer)
			b.noteVersion("etcd", b.binaries[name], "--version")
		}
		if err != nil {
			return fmt.Errorf("%w; install it yourself (see -help), or leave it out of -systems", err)
		}
	}
	return nil
}

// provide runs the commands in dir if the file of a system is missing. The argument FILE stands for that file.
func (b *bench) provide(system, file, dir string, commands ...string) error {
	if b.binaries[system] != "" {
		return nil
	}
	b.binaries[system] = file
	if _, err := os.Stat(file); err == nil {
		return nil
	}
	fmt.Fprintf(os.Stderr, "installing %s as %s\n", system, file)
	for _, line := range commands {
		args := strings.Fields(line)
		for i := range args {
			if args[i] == "FILE" {
				args[i] = file
			}
		}
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			os.Stderr.Write(out)
			return fmt.Errorf("couldn't install %s: %s: %w", system, line, err)
		}
	}
	return nil
}

func (b *bench) noteVersion(name, program string, args ...string) {
	out, _ := exec.Command(program, args...).Output()
	b.report.versions = append(b.report.versions, name+" "+find(out, `(\d+(\.\d+)+)`))
}
