package appconfig

import (
	"maps"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/base/userfile"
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

	name := v.Name
	if prefix, ok := strings.CutSuffix(name, v.Key); ok { // npm and Windows ignore the case of a name
		name = prefix + variableName(v.Key)
	}
	if name == "ENV" { // for shells the name of a file, but other programs often set it to "production"
		return strings.ContainsAny(v.Value, "/$`")
	}
	return slices.Contains(unsafe, name) ||
		slices.ContainsFunc(unsafePrefixes, func(p string) bool { return strings.HasPrefix(name, p) })
}

// placeholder matches the start of ${NAME}, or of one with a default, and captures the name.
var placeholder = lazy.Regexp(`\$\{([\w.-]+)[:}]`)

// OwnPlaceholder returns the name in a placeholder of the value that stands for the variable
// itself, as ${PORT:80} does for the key port, or "". Such a value asks for the variable of the
// program's own environment, so it must not replace that variable. Spring and Windows ignore the
// case of a name, and Spring also looks for ${db.url} in DB_URL.
func (v *Variable) OwnPlaceholder() string {
	for _, m := range placeholder().FindAllStringSubmatch(v.Value, -1) {
		if strings.EqualFold(m[1], v.Name) || variableName(m[1]) == v.Name {
			return m[1]
		}
	}
	return ""
}

// Variables converts values to environment variables, sorted by key. Names are in upper case. Characters that a name
// can't have become underscores, and a name that would begin with a digit gets an underscore. If two keys have the same
// name, or a value can't be in an environment, the error is invalid_config. But of a pair such as
// http_proxy and HTTP_PROXY, which .env files often have, each keeps its name.
func Variables(values map[string]string) ([]Variable, error) {
	keys := make(map[string]string, len(values)) // by variable name
	var all []Variable
	for _, key := range slices.Sorted(maps.Keys(values)) {
		name := variableName(key)
		if _, paired := values[name]; paired && shellName().MatchString(key) {
			name = key
		}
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

var (
	shellName = lazy.Regexp(`^[A-Za-z_][A-Za-z0-9_]*$`)
	envName   = lazy.Regexp(`^[A-Za-z0-9_.-]+$`)
)

// IsRenamed reports whether the key is a name that a .env file can have, and differs from Name.
func (v *Variable) IsRenamed() bool { return v.Key != v.Name && envName().MatchString(v.Key) }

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
		if comment := v.Comment(); comment != "" {
			b = append(b, comment+"\n"...)
			continue
		}
		b = append(b, v.Name+"="+quote(v.Value)+"\n"...)
	}
	return b
}

// Comment returns the line that Assignments writes in place of the variable, or "".
func (v *Variable) Comment() string {
	switch {
	case v.LeftOut():
		return "# " + v.Name + " is left out, because it changes what programs run"
	case v.OwnPlaceholder() != "":
		return "# " + v.Name + " is left out, because its value refers to the variable itself"
	}
	return ""
}

// quote quotes a value for a shell. Docker Compose and Node can't read the shell's escape for an
// apostrophe, so such a value gets double quotes if nothing in it has a meaning there.
func quote(value string) string {
	if strings.Contains(value, "'") && !strings.ContainsAny(value, "\"$`\\") {
		return `"` + value + `"`
	}
	return "'" + strings.ReplaceAll(value, "'", `'\''`) + "'"
}

// YAML formats values as a mapping of strings.
func YAML(values map[string]string) []byte {
	if len(values) == 0 {
		return []byte("{}\n")
	}
	var b []byte
	for _, key := range slices.Sorted(maps.Keys(values)) {
		b = append(b, userfile.Quote(key)+": "+userfile.Quote(values[key])+"\n"...)
	}
	return b
}
