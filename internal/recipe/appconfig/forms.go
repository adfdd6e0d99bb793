package appconfig

import (
	"maps"
	"slices"
	"strings"

	"github.com/coord-kv/coord/op"
)

// Variable is a value as an environment variable.
type Variable struct {
	Name, Key, Value string
	Allowed          bool // include it even if it can make programs run other code
}

// unsafe lists variables that make the loader, shells, interpreters and common tools run other code than intended.
var (
	unsafe = strings.Fields(`PATH HOME SHELL IFS CDPATH FPATH ZDOTDIR GLOBIGNORE SHELLOPTS PS4 PROMPT_COMMAND
		EDITOR VISUAL PAGER BROWSER LESSOPEN LESSCLOSE MANPAGER XDG_CONFIG_HOME
		GCONV_PATH GLIBC_TUNABLES LOCPATH NLSPATH OPENSSL_CONF OPENSSL_ENGINES OPENSSL_MODULES
		NODE_OPTIONS NODE_PATH CLASSPATH _JAVA_OPTIONS JDK_JAVA_OPTIONS GEM_HOME GEM_PATH BUNDLE_GEMFILE BUNDLE_PATH
		PHPRC PHP_INI_SCAN_DIR DOTNET_STARTUP_HOOKS CORECLR_ENABLE_PROFILING ERL_LIBS GOFLAGS MAKEFLAGS
		GIT_SSH GIT_SSH_COMMAND GIT_EXEC_PATH GIT_ASKPASS GIT_EDITOR GIT_PAGER GIT_EXTERNAL_DIFF GIT_PROXY_COMMAND SSH_ASKPASS`)
	unsafePrefixes = []string{"LD_", "DYLD_", "BASH", "PYTHON", "PERL", "RUBY", "JAVA_", "LUA_", "GIT_CONFIG", "NPM_CONFIG_"}
)

// LeftOut reports whether the variable must not be set. Otherwise, everyone who may change the configuration could run
// code with the rights of the program.
func (v *Variable) LeftOut() bool {
	if v.Allowed {
		return false
	}
	if v.Name == "ENV" { // for shells the name of a file, but other programs often set it to "production"
		return strings.ContainsAny(v.Value, "/$`")
	}
	return slices.Contains(unsafe, v.Name) ||
		slices.ContainsFunc(unsafePrefixes, func(p string) bool { return strings.HasPrefix(v.Name, p) })
}

// Variables converts values to environment variables, sorted by key. Names are in upper case. Characters that a name
// can't have become underscores, and a name that would begin with a digit gets an underscore. If two keys have the same
// name, or a value can't be in an environment, the error is invalid_config.
func Variables(values map[string]string) ([]Variable, error) {
	keys := make(map[string]string, len(values)) // by variable name
	var all []Variable
	for _, key := range slices.Sorted(maps.Keys(values)) {
		name := variableName(key)
		if other, taken := keys[name]; taken {
			return nil, op.Errorf(op.InvalidConfig, "%q and %q both become the environment variable %s", other, key, name)
		}
		if strings.ContainsRune(values[key], 0) {
			return nil, op.Errorf(op.InvalidConfig, "the value of %q has a zero byte, which an environment variable can't have", key)
		}
		keys[name] = key
		all = append(all, Variable{Name: name, Key: key, Value: values[key]})
	}
	return all, nil
}

func variableName(key string) string {
	name := strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z':
			return r - 'a' + 'A'
		case r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '_':
			return r
		}
		return '_'
	}, key)
	if name[0] >= '0' && name[0] <= '9' {
		return "_" + name
	}
	return name
}

// Assignments formats variables for a shell: NAME='value' in each line. For variables that are left out, it writes a
// comment.
func Assignments(list []Variable) []byte {
	var b []byte
	for _, v := range list {
		if v.LeftOut() {
			b = append(append(b, "# "...), v.Name...)
			b = append(b, " is left out, because it changes what programs run\n"...)
			continue
		}
		b = append(append(b, v.Name...), "='"...)
		b = append(append(b, strings.ReplaceAll(v.Value, "'", `'\''`)...), "'\n"...)
	}
	return b
}

// YAML formats values as a mapping of strings. JSON strings are valid in YAML.
func YAML(values map[string]string) []byte {
	if len(values) == 0 {
		return []byte("{}\n")
	}
	var b []byte
	for _, key := range slices.Sorted(maps.Keys(values)) {
		b = append(append(b, marshal(key)...), ": "...)
		b = append(append(b, marshal(values[key])...), '\n')
	}
	return b
}
