package planted

// Bugs in what the Go client keeps for programs: caches, sessions and saved configurations.
func init() {
	bugs = append(bugs, []bug{
		{"cache-incomplete", "a cache shows a node whose data hasn't arrived", []edit{
			{"coord/cache.go", `if len(next.missing) == 0 {`, `if true {`},
		}, "coord"},
		{"cache-below-hidden", "a cache takes nodes below one that it may not read", []edit{
			{"coord/cache.go", `case parent == nil && ev.Path != c.path:`, `case parent == nil && false:`},
		}, "coord"},
		{"cache-waits-for-data", "a cache waits for ever for the data of a node that changes all the time", []edit{
			{"coord/cache.go", `time.Now().Add(cachePause)}`, `time.Now().Add(time.Hour)}`},
		}, "coord:TestCacheOfRestlessNode"},
		{"paused-watch-goes-on", "a watch with a full buffer continues in a replaced cluster", []edit{
			{"coord/watchset.go", `return slices.AppendSeq(all, maps.Keys(w.paused))`, `return all`},
		}, "coord"},
		{"keeper-after-close", "a Keeper reports the end of its client as a gap", []edit{
			{"coord/keeper.go", `case k.c.ending():`, `case false:`},
		}, "coord"},
		{"fallback-unchecked", "a program starts from a damaged file", []edit{
			{"internal/recipe/appconfig/saved.go", ` || f.Sum != checksum(f.Config)`, ``},
		}, "coord/config"},
		{"config-placeholder-hides", "an empty mapping hides the keys that are added to it", []edit{
			{"internal/recipe/appconfig/lists.go", ` || value == "{}"`, ``},
		}, "internal/cli:TestFileReachesProgram"},
		{"config-list-gap", "a list with a gap loses its last item", []edit{
			{"internal/recipe/appconfig/lists.go", `if items[i] == nil {`, `if false {`},
		}, "coord/config"},
		{"config-unsafe-lower-case", "an unsafe variable is passed in lower case", []edit{
			{"internal/recipe/appconfig/forms.go", `prefix + variableName(v.Key)`, `prefix + v.Key`},
		}, "internal/cli:TestScenarios"},
	}...)
}
