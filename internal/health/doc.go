// Package health judges a cluster: whether it works, what is wrong, what that means and what to do
// next. Below it:
//
//	condition  a member's list of what is wrong or unfinished, and all kinds of such conditions
//	platform   what runs a process (a pod, a container, systemd), and its commands for repairs
//
// A [Report] begins as what one member knows. [Judge] merges those of several members, and adds the
// findings and the verdict. So GET /v1/cluster/health, the console, coord status, check and doctor
// show one list.
//
// Each rule has one owner. A member owns what it can see alone, and reports it as a condition. This
// package owns what needs several members, and leaves out the conditions that only follow from
// another finding. internal/cli/doctor adds forecasts and advice. Rules compare kinds and codes, so
// any text can be reworded.
//
// The probes use only [Readiness] and [Started], because a finding must not take a member out of
// use.
package health
