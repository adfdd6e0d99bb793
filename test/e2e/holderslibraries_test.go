package e2e

import (
	"fmt"
	"io"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/test/holders"
)

// libraryTable has the libraries, with their default ttl. SIGUSR2 makes a program close its client.
var libraryTable = holderTable{
	rows: []holderRow{
		{"python", startLibraryHolder("python3", "testdata/holders/blocking.py")},
		{"asyncio", startLibraryHolder("python3", "testdata/holders/tasks.py")},
		{"node", startLibraryHolder("node", "testdata/holders/node.mjs")},
	},
	own: map[string]holderFault{
		"program shuts its client down": {strike: signalHolders(syscall.SIGUSR2), stops: true},
		"program is killed":             {strike: inTurn(eachCell(noteStop), signalHolders(syscall.SIGKILL))},
	},
	without: map[string]string{
		"program releases early": "only the end of its block releases a grant",
		"proxy closes a hold":    "the libraries don't use ?hold",
	},
}

// TestLanguagesHolders is TestHolders for the libraries.
func TestLanguagesHolders(t *testing.T) {
	needLanguages(t)
	libraryTable.play(t)
}

// startLibraryHolder runs one process for all cells, which thus gets each signal several times. Its
// arguments are the seconds to stop, and KIND=NAME for each cell. Their pipes begin at descriptor 3.
func startLibraryHolder(program, file string) func([]*holderCell) {
	return func(cells []*holderCell) {
		col := cells[0].col
		cmd := cells[0].command(col.link.addr, col.app, program, file, fmt.Sprint(holders.StopTime.Seconds()))
		cmd.Env = append(cmd.Env, "PYTHONPATH=../../clients/python")

		var logs []io.Writer
		for _, cell := range cells {
			cmd.Args = append(cmd.Args, cell.kind+"="+cell.name)
			cmd.ExtraFiles = append(cmd.ExtraFiles, cell.pipe)
			logs = append(logs, &cell.log)
		}
		cmd.Stderr = io.MultiWriter(logs...)

		holder := col.spawn(cmd)
		for _, cell := range cells {
			cell.holder = holder
		}
	}
}

// noteStop prints the line that a killed holder can't.
func noteStop(cell *holderCell) { fmt.Fprintln(cell.pipe, "stopped") }
