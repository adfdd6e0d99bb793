package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strconv"
	"strings"
)

// describeMachine names the hardware, and the file system of dir.
func describeMachine(dir string, syncs float64) string {
	cpu, _ := os.ReadFile("/proc/cpuinfo")
	memory, _ := os.ReadFile("/proc/meminfo")
	mounted, _ := exec.Command("df", "--output=fstype", dir).Output()
	kind := "machine"
	if strings.Contains(string(cpu), " hypervisor") {
		kind = "virtual machine"
	}
	kib, _ := strconv.ParseFloat(find(memory, `MemTotal:\s*(\d+)`), 64)
	return fmt.Sprintf("One %s for servers and load: %d cores (%s), %.0f GiB, %s with %s syncs a second.",
		kind, runtime.NumCPU(), cmp.Or(find(cpu, `model name\s*: (.+)`), runtime.GOARCH), kib/(1<<20),
		cmp.Or(find(mounted, `\n(\S+)`), "a disk"), number(syncs))
}

// find returns the first group of a pattern, or "".
func find(text []byte, pattern string) string {
	if m := regexp.MustCompile(pattern).FindSubmatch(text); m != nil {
		return string(m[1])
	}
	return ""
}
