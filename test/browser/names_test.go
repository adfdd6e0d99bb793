package browser

import (
	"testing"
)

// A crashed candidate's session outlives it, so its name is listed twice.
func TestTransferToNamesake(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	leader, crashed := m.session("a"), m.session("b")
	chosen, newest := m.session("b"), m.session("b")
	m.do("POST", "/elections/e?candidate=a", "", leader...)
	m.hold("/elections/e?candidate=b", crashed)
	m.hold("/elections/e?candidate=b", chosen)
	m.hold("/elections/e?candidate=b", newest)

	p := m.open("elections/e")
	makeLeader := func(session []string) {
		p.click("li:has([href='#sessions/"+session[1]+"']) button", "Make leader…")
		p.see("dialog .copyable", "--to "+session[1])
	}
	makeLeader(chosen)
	p.see("dialog", "may have crashed: the newer session "+newest[1])
	p.inspectBoth("namesake")
	p.announces("The leader was asked to stop", func() { p.confirm("Transfer") })
	p.see("tr", "Transfer pending")
	p.see(".details", "The leader was asked to stop. b begins when")
	p.inspectBoth("pending-transfer")

	makeLeader(chosen)
	p.announces("Nothing has changed", func() { p.confirm("Transfer") })
	m.do("DELETE", "/elections/e", "", leader...)
	p.see(".holder", chosen[1])
	p.gone("main", "pending")

	// Now the leader has the candidate's name.
	makeLeader(newest)
	p.see("dialog", "This one has the newest session")
	p.confirm("Transfer")
	p.see(".details", "A transfer is pending")
	m.do("DELETE", "/sessions/"+chosen[1], "")
	p.see(".holder", newest[1])
}

func TestSessionNamesWhatItHolds(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	session := m.session("worker")
	m.createMany(0, 60, `"path":"/app/n%02d","kind":"ephemeral"`, session...)
	m.do("POST", "/once/backup?every=24h", "", session...)
	id := field(m.do("POST", "/queues/mail/items", "hello"), "id")
	m.do("POST", "/queues/mail/receive", "", session...)

	p := m.open("sessions/" + session[1])
	p.see(".facts div", "Expires without a keep-alive in59 min")
	p.see(".details li:has([href='#jobs/backup'])", "Runs job")
	p.inspectBoth("session")
	p.click("button", "Next")
	p.see(".pager", "51–62")
	p.click("button", "End…")
	p.see("dialog li", "Runs jobbackup")
	p.see("dialog li", "Has item "+id+" ofmail")
	p.see("dialog", "Its runs stay unfinished")
	p.see("dialog", "Its items go back to their queues")
	p.see("dialog", "And 52 more")
	p.gone("dialog", "Its locks")
	p.inspectBoth("end-session")
}

func TestUnknownNames(t *testing.T) {
	t.Parallel()
	m := startLate(t, 0)
	tokens := m.addTeam()
	others := m.session("billing")[1]
	m.runJob("shop-invoices", "exit code 1")

	p := m.open("")
	p.signIn(tokens["shop"])
	for screen, want := range map[string]string{
		"jobs/shop-typo":      "There is no such job: shop-typo",
		"jobs/shop-invoices":  "FailedThe run of this period has failed",
		"queues/shop-typo":    "There is no queue shop-typo",
		"locks/shop-typo":     "/locks/shop-typo has no holders",
		"elections/shop-typo": "/elections/shop-typo has no holders",
		"sessions/" + others:  "or you may not see it",
	} {
		p.visit(screen)
		p.see(".details", want)
	}
	p.visit("jobs/shop-typo")
	p.see(".details", "no such job")
	p.inspectBoth("no-such-job")
}
