package config

import (
	"fmt"
	"slices"

	"github.com/spf13/pflag"
)

// renamed has the options that earlier releases called otherwise. The old names work for ever, but no help shows them.
// Members compare shared options by name, so those can't be renamed.
var renamed = []struct{ old, name string }{
	{"history-size", "event-history-size"},
	{"zk-max-watches", "max-subscriptions"},
	{"raise-level-after", "raise-state-version-after"},
}

// withOldNames returns the table, followed by a row for each old name. An old name is read like an option of its own, so that
// mergeOldNames can compare the two values.
func (c *Config) withOldNames() []Option {
	all := c.Options()
	for _, r := range renamed {
		o := find(all, r.name)
		o.Name = r.old
		o.newName = r.name
		o.Value = oldName{o.Value, r.name, c.byOldName}
		all = append(all, o)
	}
	return all
}

// find returns an option that exists.
func find(options []Option, name string) Option {
	return options[slices.IndexFunc(options, func(o Option) bool { return o.Name == name })]
}

// oldName shows the value of an option, but only records a new one.
type oldName struct {
	pflag.Value
	option string
	given  map[string]string // Config.byOldName
}

func (v oldName) Set(s string) error {
	scratch := find(New().Options(), v.option).Value
	if err := scratch.Set(s); err != nil {
		return err
	}
	v.given[v.option] = scratch.String() // 1024MiB and 1GiB are the same value
	return nil
}

// mergeOldNames sets the options that were given by their old names. A flag doesn't override another name in the file: whoever
// gives both may not know that they are one option.
func (c *Config) mergeOldNames() error {
	e := &Error{}
	options := c.Options()
	for _, r := range renamed {
		where := c.origins[r.old]
		if where == "" {
			continue
		}
		delete(c.origins, r.old)
		value, given := find(options, r.name).Value, c.byOldName[r.name]
		switch {
		case c.origins[r.name] == "":
			c.origins[r.name] = where
			if err := value.Set(given); err != nil {
				panic("config: " + r.old + " " + err.Error())
			}
		case value.String() != given:
			what := fmt.Sprintf("%s is %s, but %s is %s (%s); these are the old and the new name of one option, so give only one",
				r.old, given, r.name, value, c.origins[r.name])
			e.Mistakes = append(e.Mistakes, Mistake{where, what})
		}
	}
	return e.orNil()
}
