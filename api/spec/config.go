package spec

import "github.com/coord-kv/coord/op"

// The routes of application configuration.
var (
	ListConfigs = newRoute[None, Apps](Info{
		Method: "GET", Path: "/v1/config", ID: "listConfigs", Headers: Reading,
		Summary: "List the applications that have a configuration", Answer: "Their names.",
	})
	ReadConfig = newRoute[AppVersion, Config](Info{
		Method: "GET", Path: "/v1/config/{id}", ID: "readConfig", Headers: ReadingIf,
		Summary: "Read a configuration or one of its versions, or wait until it changes",
		Detail: "A configuration that nobody has written is empty, at version 0. `Accept` selects the format: JSON, `text/x-env` " +
			"(assignments for a shell) or `application/yaml` (a mapping of strings).",
		Answer: "The values, all from one state.", Formats: []string{"text/x-env", "application/yaml"},
		Also: Response{Status: 304, Answer: "The client has this configuration already."},
	})
	PutConfig = newRoute[ConfigChange, ConfigVersion](Info{
		Method: "PUT", Path: "/v1/config/{id}", ID: "putConfig", Headers: WritingIf,
		Summary: "Write several values at once, as a new version",
		Detail: "`values` replaces the configuration. With `merge`, only the keys that it has change, and null deletes a key. If nothing " +
			"changes, there is no new version. The last hundred versions are kept, up to 4 MiB of values.",
		Answer: "The new version, or the current one if nothing has changed.",
	})
	ReadConfigHistory = newRoute[AppKey, ConfigHistory](Info{
		Method: "GET", Path: "/v1/config/{id}/history", ID: "configHistory", Headers: Reading,
		Summary: "List the versions of a configuration, newest first", Answer: "The versions that are kept.",
	})
	DiffConfig = newRoute[AppVersions, ConfigDiff](Info{
		Method: "GET", Path: "/v1/config/{id}/diff", ID: "configDiff", Headers: Reading,
		Summary: "Compare two versions, or a version with the current configuration", Answer: "The keys that differ.",
	})
	RollBackConfig = newRoute[ConfigRollback, ConfigVersion](Info{
		Method: "POST", Path: "/v1/config/{id}/rollback", ID: "rollBackConfig", Headers: WritingIf,
		Summary: "Restore the values of a version, as a new version",
		Answer:  "The new version, or the current one if nothing has changed.",
	})
)

// AppName names an application.
type AppName struct {
	App string `json:"app" path:"id" required:"true" doc:"the application"`
}

// AppVersion has the parameters of ReadConfig.
type AppVersion struct {
	AppName
	Poll
	Version int64 `json:"version" min:"1" doc:"read the values of this version, if it is kept"`
}

// Check reports parameters that can't be combined.
func (a *AppVersion) Check(fault func(name, reason string)) {
	a.Poll.Check(fault)
	if a.Version != 0 && a.Since != nil {
		fault("since", "waits for a change, and a version doesn't change")
	}
}

// ConfigAuthor says who changes a configuration, and why.
type ConfigAuthor struct {
	Author  string `json:"author" in:"body" max:"512" doc:"who makes the change (default: the user of the credentials)"`
	Comment string `json:"comment" in:"body" max:"512" doc:"the reason for the change"`
}

// ConfigChange has the parameters of PutConfig.
type ConfigChange struct {
	AppName
	Merge  bool               `json:"merge" doc:"keep the keys that values doesn't have"`
	Values map[string]*string `json:"values" in:"body" required:"true" doc:"the values by their keys"`
	ConfigAuthor
}

// Check reports a key to delete in a change that replaces everything.
func (c *ConfigChange) Check(fault func(name, reason string)) {
	for key, v := range c.Values {
		if v == nil && !c.Merge {
			fault("values."+key, "must be a string")
		}
	}
}

// ConfigRollback has the parameters of RollBackConfig.
type ConfigRollback struct {
	AppName
	Version int64    `json:"version" in:"body" min:"1" doc:"the version whose values to restore (default: undo the direct writes since the newest version, or else that version's own change)"`
	Keys    []string `json:"keys" in:"body" doc:"restore only these keys (default: all)"`
	ConfigAuthor
}

// Check reports an empty list of keys.
func (c *ConfigRollback) Check(fault func(name, reason string)) {
	if c.Keys != nil && len(c.Keys) == 0 {
		fault("keys", "has no key; leave it out to restore all")
	}
}

// AppKey has the parameters of ReadConfigHistory.
type AppKey struct {
	AppName
	Key *string `json:"key" max:"255" doc:"only the versions that have changed this key, with its values"`
}

// AppVersions has the parameters of DiffConfig.
type AppVersions struct {
	AppName
	From int64   `json:"from" required:"true" min:"1" doc:"the first version"`
	To   int64   `json:"to" min:"1" doc:"the second version (default: the current configuration)"`
	Key  *string `json:"key" max:"255" doc:"only this key"`
}

// Apps are the names of applications.
type Apps struct {
	Apps []string `json:"apps"`
	Omitted
}

// ConfigVersion describes a version of a configuration.
type ConfigVersion struct {
	App          string  `json:"app"`
	Version      int64   `json:"version" doc:"from 1; 0 if nobody has written a configuration"`
	Author       string  `json:"author"`
	Comment      string  `json:"comment"`
	Set          int     `json:"set" doc:"number of keys that the version has set"`
	Deleted      int     `json:"deleted" doc:"number of keys that it has deleted"`
	RolledBackTo int64   `json:"rolled_back_to,omitempty" doc:"the version that it has restored"`
	Time         op.Time `json:"time,omitzero"`
	Zxid         op.Zxid `json:"zxid,omitzero" doc:"the zxid at which all of it was written"`
}

// Config is a configuration at one version.
type Config struct {
	ConfigVersion
	Values map[string]string `json:"values"`
	Next   op.Zxid           `json:"next" doc:"send this as since to wait for a change"`

	LeftOut []string `json:"left_out,omitempty" doc:"keys that values lacks, because their nodes aren't UTF-8 text or have children"`
}

// ConfigHistory has the versions of a configuration, or those that have changed one key.
type ConfigHistory struct {
	App      string       `json:"app"`
	Key      string       `json:"key,omitempty"`
	Versions []KeyVersion `json:"versions"`
	Direct   []KeyChange  `json:"direct,omitempty" doc:"what was written directly to the nodes since the newest version"`
}

// KeyVersion is a version, with the value of a key if the request names one.
type KeyVersion struct {
	ConfigVersion
	Value **string `json:"value,omitempty" doc:"with key, its value; null if the version has deleted it"`
}

// ConfigDiff has the keys that differ between two versions.
type ConfigDiff struct {
	App     string      `json:"app"`
	From    int64       `json:"from"`
	To      int64       `json:"to"`
	Changes []KeyChange `json:"changes"`
	Direct  bool        `json:"direct,omitempty" doc:"the second values are the current ones, which a direct write has changed since version to"`

	DirectKeys    []string `json:"direct_keys,omitempty" doc:"keys that were written directly before version to, and not by its author"`
	DirectUnnamed bool     `json:"direct_unnamed,omitempty" doc:"version to may have such keys, but doesn't name them"`

	LeftOut []string `json:"left_out,omitempty" doc:"keys that the current values lack, because their nodes aren't UTF-8 text or have children"`
}

// KeyChange has the values of a key in two versions.
type KeyChange struct {
	Key  string  `json:"key"`
	From *string `json:"from" doc:"null if the version doesn't have the key"`
	To   *string `json:"to"`
}
