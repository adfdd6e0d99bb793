package e2e

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"github.com/coord-kv/coord/test/holders"
)

// holderFault brings about a column of TestHolders, for any row. Where it sleeps, the fault lasts.
type holderFault struct {
	prepare    holderStep // before the holders begin; may be nil
	strike     holderStep
	replicated bool // it needs three members
	stops      bool // the holder must be told to stop, which also shows that the fault has struck
}

type holderStep func(*holderColumn)

var holderFaults = map[string]holderFault{
	"program finishes":     {strike: finishWork},
	"program is cancelled": {strike: signalHolders(syscall.SIGTERM), stops: true},
	"program is killed":    {strike: signalHolders(syscall.SIGKILL)},
	"program is cut off":   {strike: unplugHolders, stops: true},
	"program reconnects":   {strike: func(col *holderColumn) { col.link.disconnect() }},

	"member stops":              {strike: restartMember(syscall.SIGTERM), replicated: true},
	"member crashes":            {strike: restartMember(syscall.SIGKILL), replicated: true},
	"member freezes":            {strike: freezeMember, replicated: true, stops: true},
	"member is cut off briefly": {strike: isolateMember(6 * time.Second), replicated: true},
	"member is cut off":         {strike: isolateMember(holderWatch), replicated: true, stops: true},
	"majority is lost":          {strike: freezeMajority, replicated: true, stops: true},

	"token expires":      {strike: expireToken, stops: true},
	"token is removed":   {strike: removeToken, stops: true},
	"account is removed": {strike: removeAccount, stops: true},
	"permission is lost": {strike: forbidHolders},

	"transfer":                              {strike: transferTerm, stops: true},
	"transfer during an upload":             {strike: inTurn(congestUp, transferTerm), stops: true},
	"transfer during a download":            {strike: inTurn(congestDown, transferTerm), stops: true},
	"transfer while the permission is lost": {strike: inTurn(forbidHolders, transferTerm), stops: true},
	"transfer after the permission is back": {strike: inTurn(forbidHolders, permitHolders, transferTerm), stops: true},
	"transfer and the token is removed":     {strike: inTurn(transferTerm, removeToken), stops: true},
	"transfer and the member stops":         {strike: inTurn(transferTerm, restartMember(syscall.SIGTERM)), replicated: true, stops: true},
	"transfer while the program is cut off": {strike: inTurn(unplugHolders, transferTerm), stops: true},

	"cleanup": {prepare: savePast, strike: deleteHistory},
	"undo":    {prepare: savePast, strike: inTurn(undoToPast, deleteHistory, undoToPast)},
	"import":  {prepare: savePast, strike: inTurn(importPast, deleteHistory, importPast)},

	"grant is broken":                   {strike: eachCell(breakGrant), stops: true},
	"grant is broken during a download": {strike: inTurn(congestDown, eachCell(breakGrant)), stops: true},
	"item is failed and retried":        {strike: eachCell(failAndRetry), stops: true},
	"session is killed":                 {strike: eachCell(killSession), stops: true},
	"program is paused":                 {strike: pauseHolders, stops: true},
}

func eachCell(f func(*holderCell)) holderStep {
	return func(col *holderColumn) {
		for _, cell := range col.cells {
			f(cell)
		}
	}
}

func inTurn(steps ...holderStep) holderStep {
	return func(col *holderColumn) {
		for _, step := range steps {
			step(col)
		}
	}
}

func signalHolders(s syscall.Signal) holderStep {
	return eachCell(func(cell *holderCell) { cell.holder.Signal(s) })
}

func pauseHolders(col *holderColumn) {
	signalHolders(syscall.SIGSTOP)(col)
	time.Sleep(holders.TTL * 4 / 3)
	signalHolders(syscall.SIGCONT)(col)
}

func unplugHolders(col *holderColumn) { col.unplugged.Store(true) }
func congestUp(col *holderColumn)     { col.link.congestedUp.Store(true) }
func congestDown(col *holderColumn)   { col.link.congestedDown.Store(true) }

func restartMember(s syscall.Signal) holderStep {
	return func(col *holderColumn) {
		col.member.cmd.Process.Signal(s)
		col.member.cmd.Wait()
		col.start(col.member)
	}
}

func freezeMember(col *holderColumn)   { freezeFor(holders.TTL*4/3, col.member) }
func freezeMajority(col *holderColumn) { freezeFor(holders.TTL, col.others(col.member)...) }

func freezeFor(d time.Duration, members ...*process) {
	for _, p := range members {
		p.cmd.Process.Signal(syscall.SIGSTOP)
		defer p.cmd.Process.Signal(syscall.SIGCONT)
	}
	time.Sleep(d)
}

// isolateMember cuts the member off from the others, but not from its clients.
func isolateMember(d time.Duration) holderStep {
	return func(col *holderColumn) {
		col.isolated.Store(col.member)
		time.Sleep(d)
		col.isolated.Store(nil)
	}
}

func expireToken(col *holderColumn) {
	col.operate("PUT", "/v1/accounts/app/tokens/first?ttl=2s", fmt.Sprintf(`{"token":%q}`, col.app))
}

func removeToken(col *holderColumn)   { col.operate("DELETE", "/v1/accounts/app/tokens/first", "") }
func removeAccount(col *holderColumn) { col.operate("DELETE", "/v1/accounts/app", "") }

func permitHolders(col *holderColumn) {
	for _, dir := range grantDirs {
		col.operate("PUT", "/v1/rules"+dir, `{"acl":[{"scheme":"user","id":"app","perms":"cdrw"}]}`)
	}
}

func forbidHolders(col *holderColumn) {
	for _, dir := range grantDirs {
		col.operate("DELETE", "/v1/rules"+dir, "")
	}
}

func transferTerm(col *holderColumn) {
	for _, cell := range col.cells {
		col.desk.admin(col.t, "elections", "transfer", cell.name, "--to", cell.successorName())
	}
}

// savePast gives each recipe an earlier holder, and keeps what an operator needs to go back.
func savePast(col *holderColumn) {
	col.operate("PUT", "/v1/nodes/shop", "")
	col.operate("PUT", "/v1/nodes/shop/setting", "old")
	pushItems(col)
	for _, g := range col.cells {
		// The holder itself exports, so the file has the recipe's nodes as they are during a grant.
		file := filepath.Join(col.t.TempDir(), "export.yaml")
		col.desk.admin(col.t, g.commandLine("earlier", "--", binary, "export", g.dir, file)[1:]...)
		col.exports = append(col.exports, subtreeFile{g.dir, file})
		if g.kind == runGrant.kind {
			col.operate("DELETE", "/v1/nodes/once/"+g.name+"/period", "")
		}
	}

	_, header := col.desk.must(col.t, "GET", "/v1/nodes/shop", "", bearer(col.ops))
	col.pastZxid = header.Get("Coord-Zxid")
}

type subtreeFile struct{ dir, file string }

func deleteHistory(col *holderColumn) { col.operate("DELETE", "/v1/nodes/history?recursive", "") }

func undoToPast(col *holderColumn) {
	col.operate("PUT", "/v1/nodes/shop/setting", "new")
	for _, dir := range grantDirs {
		col.withoutForce("undo", dir, "--to", col.pastZxid)
	}
}

func importPast(col *holderColumn) {
	col.operate("PUT", "/v1/nodes/shop/setting", "new")
	for _, e := range col.exports {
		col.withoutForce("import", e.dir, e.file)
		col.withoutForce("import", e.dir, e.file, "--prune")
	}
}

var recipeRefusal = regexp.MustCompile(`--force|would bypass`)

// withoutForce runs a command of the operator, which may fail only to protect a recipe.
func (col *holderColumn) withoutForce(args ...string) {
	cmd := exec.Command(binary, append(args, "--yes")...)
	cmd.Env = []string{"COORD_DATA_DIR=" + col.desk.dir, "COORD_TIMEOUT=" + slowest.String()}
	if out, err := cmd.CombinedOutput(); err != nil && !recipeRefusal.Match(out) {
		col.t.Errorf("coord %v: %v\n%s", args, err, out)
	}
}

var sessionField = regexp.MustCompile(`"session":"(.+?)"`)

// session returns the session of the holder.
func (cell *holderCell) session() string {
	text := cell.show()
	match := sessionField.FindStringSubmatch(text)
	if match == nil {
		cell.col.t.Fatalf("the %s is %s, want a holder", cell, text)
	}
	return match[1]
}

// breakGrant deletes the holder's node, which all ways to break a grant come down to.
func breakGrant(cell *holderCell) {
	var session struct{ Nodes []string }
	text := cell.col.operate("GET", "/v1/sessions/"+cell.session(), "")
	if json.Unmarshal([]byte(text), &session) != nil || len(session.Nodes) != 1 {
		cell.col.t.Fatalf("the session of the %s is %s, want one node", cell, text)
	}
	cell.col.operate("DELETE", "/v1/nodes"+session.Nodes[0], "")
}

func failAndRetry(cell *holderCell) {
	cell.col.operate("POST", "/v1/queues/"+cell.name+"/items/99-0000000000/set-aside", "")
	cell.col.operate("POST", "/v1/queues/"+cell.name+"/failed/99-0000000000/return", "")
}

func killSession(cell *holderCell) { cell.col.operate("DELETE", "/v1/sessions/"+cell.session(), "") }
