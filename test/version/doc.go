// Package version checks that all files which name a release agree: the changelog, the chart, the list of state versions, the
// support window, and the resolver's go.mod and go.work. The newest section of the changelog says
// which release this commit belongs to.
//
//	go test ./test/version                     # any commit; that section may be unreleased
//	go test ./test/version -release v0.12.0    # this commit is ready for that tag
//
// docs/internals/releasing.md has the steps of a release.
package version
