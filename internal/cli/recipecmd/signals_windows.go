package recipecmd

import "syscall"

var reloadSignals map[string]syscall.Signal

const reloadHint = "Windows has no signals; use --restart"
