package recipecmd

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
)

// maxVariable is the size of NAME=value from which Linux refuses to start a program (MAX_ARG_STRLEN). It applies on all systems,
// so that a configuration works on all or none.
const maxVariable = 128 << 10

// addVariables adds the environment and the file of --env-file to a result. The file has only one
// name for each key, because names in lower case would overwrite those of a script that reads it.
func (s *configRunner) addVariables(out *outcome, values map[string]string) error {
	list, err := appconfig.Variables(values)
	if err != nil {
		return errors.New(detail(err))
	}

	var ownNames []appconfig.Variable
	for i := range list {
		v := &list[i]
		if capitals := strings.ToUpper(v.Key); v.Name == v.Key && values[capitals] != v.Value {
			s.tellOnce("the keys %s and %s of %s have different values; the program gets each under its own name", v.Key, capitals, s.app)
		}

		own := appconfig.Variable{Name: s.prefix + v.Key, Key: v.Key, Value: v.Value}
		own.Allowed = slices.Contains(s.allowed, own.Name) || slices.Contains(s.allowed, s.prefix+v.Name)
		if v.IsRenamed() && own.Comment() == "" && len(own.Name+"="+own.Value) < maxVariable {
			ownNames = append(ownNames, own)
		}
		v.Name = s.prefix + v.Name
		v.Allowed = slices.Contains(s.allowed, v.Name)
	}

	var unsafe []string
	for i, v := range slices.Concat(list, ownNames) {
		if v.OwnPlaceholder() != "" && !useDefault(&v) {
			if _, isSet := os.LookupEnv(v.Name); !isSet && i < len(list) {
				s.tellOnce("left out %s of %s, because its value refers to itself; set that variable, or store a plain value", v.Name, s.app)
			}
			continue
		}
		switch assignment := v.Name + "=" + v.Value; {
		case v.LeftOut():
			unsafe = append(unsafe, v.Name)
		case len(assignment) < maxVariable:
			out.env = append(out.env, assignment)
		case s.envFile != "" || len(s.made) > 0:
			s.tellOnce("%s of %s is too long for a variable, so the program gets it only in files", v.Name, s.app)
		default:
			return fmt.Errorf("the value of %q has %d bytes, and a variable must be shorter than %d KiB; pass it with --template",
				v.Key, len(v.Value), maxVariable>>10)
		}
	}

	if len(unsafe) > 0 {
		s.tellOnce("left out %s of %s, because such variables change what programs run; add --allow-env %[1]s, or rename them with --prefix",
			strings.Join(unsafe, ","), s.app)
	}
	if s.envFile != "" {
		out.files[s.envFile] = appconfig.Assignments(list)
	}
	return nil
}

// onlyPlaceholder matches a value such as ${PORT:80}, and captures the default. It doesn't match
// ${PORT:-1}, whose default is -1 for Spring and 1 for a shell.
var onlyPlaceholder = lazy.Regexp(`^\$\{[\w.-]+:([^-+=?{}][^{}]*)?\}$`)

// useDefault replaces a placeholder for v itself by its default, if there is one and the
// environment lacks the variable. It reports whether it has.
func useDefault(v *appconfig.Variable) bool {
	_, isSet := os.LookupEnv(v.Name)
	_, isSetAsWritten := os.LookupEnv(v.OwnPlaceholder())
	m := onlyPlaceholder().FindStringSubmatch(v.Value)
	if isSet || isSetAsWritten || m == nil {
		return false
	}
	v.Value = m[1]
	return true
}
