// Package maystop decides whether a member may stop. It does no I/O: package member collects the
// [Facts], and [Decide] has the whole rule.
//
// A member first claims the turn to stop, and then asks the others for a [Report]. Of two members
// that do this, the later one sees the claim of the earlier one. At worst, both give up, and try
// again. After any yes, the claim stays for [Hold], or until the process ends. The member then
// counts as down, and after its start as not ready, so the others go on waiting.
//
// Every member also sends its claim in a regular [Notice], and keeps those of the others in its
// [Ledger]. Notices have two readers that can't ask:
//
//   - The leader changes the voters only if a majority of the new ones is [Present]. A member
//     records a claim before it answers the question that comes with it. So either the leader sees
//     the claim, or its report shows the change.
//   - A member that is cut off respects the claims that it last saw.
//
// One thing is impossible. A broken member must get a yes, or it would block its own repair. If it
// reaches no voter that serves, it can't tell whether it is the only such member. That yes has
// [Verdict.Outage], like every other one that may cost the majority.
//
// The claims could be in the replicated state instead. But a member that is cut off can't write
// there, and its yes must count too.
package maystop
