package planted

// Changes of a recipe after which members no longer recognise its requests.
func init() {
	bugs = append(bugs, []bug{
		{"history-unrecognised", "the parents of a lock's history stay for ever", []edit{
			{"internal/recipe/lock/waitqueue.go", `Parents: true, Replace: true}`, `Parents: true}`},
		}, "test/whole:TestRecognised"},
		{"job-unrecognised", "an undo takes the record of a run for plain data", []edit{
			{"internal/recipe/once/once.go", `json:"began"`, `json:"start"`},
		}, "test/whole:TestRecognised"},
	}...)
}
