package planted

func init() {
	bugs = append(bugs, []bug{
		{"values-first-document", "a file with several documents loads the first one without a word", []edit{
			{"internal/cli/valuefile/valuefile.go", `len(numbers) == 0 && len(sections) == 1`, `len(numbers) == 0`},
		}, "internal/cli/valuefile:TestDocuments"},
		{"import-prunes-partial", "an export with --limit deletes the other nodes", []edit{
			{"internal/treefile/foreign.go", `f.partial = x.limited || keysOnly`, `f.partial = keysOnly`},
		}, "internal/treefile:TestForeignLosses"},
		{"election-retries-at-once", "a failed leader campaigns again without its pause", []edit{
			{"coord/election/keep.go", `time.Now().Add(*e.c.Retry)`, `time.Now()`},
		}, "coord/election:TestRetryAfter"},
	}...)
}
