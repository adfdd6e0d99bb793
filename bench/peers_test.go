package main

import "testing"

func TestComplaint(t *testing.T) {
	for _, c := range []struct {
		line           string
		atStart, later bool
	}{
		{"SLF4J: Class path contains multiple SLF4J bindings.", true, true},
		{"log4j:WARN No appenders could be found for logger (org.apache.zookeeper.jmx.ManagedUtil).", true, true},
		{"[main] WARN org.apache.zookeeper.server.ServerCnxnFactory - maxCnxns is not configured, using default value 0.", true, true},
		{"Terminating due to java.lang.OutOfMemoryError: Java heap space", true, true},
		{`{"level":"warn","msg":"Running http and grpc server on single port. This is not recommended for production."}`, true, true},
		{`{"level":"warn","msg":"--old is deprecated"}`, true, true},
		{`{"level":"warn","msg":"a warning that no list has"}`, true, false},
		{`{"level":"warn","msg":"apply request took too long"}`, false, false},
	} {
		log := `{"level":"warn","msg":"simple token is not cryptographically signed"}` + "\n" + c.line + "\n"
		if atStart, later := complaint(log, true), complaint(log, false); (atStart != nil) != c.atStart || (later != nil) != c.later {
			t.Errorf("%s\nat the start: %v\nlater: %v", c.line, atStart, later)
		}
	}
}
