package recipecmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"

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
			s.tellOnce("%s and %s of %s have different values, and each keeps its name", v.Key, capitals, s.app)
		}

		own := appconfig.Variable{Name: s.prefix + v.Key, Key: v.Key, Value: v.Value}
		own.Allowed = slices.Contains(s.allowed, own.Name) || slices.Contains(s.allowed, s.prefix+v.Name)
		if v.IsRenamed() && !own.LeftOut() && len(own.Name+"="+own.Value) < maxVariable {
			ownNames = append(ownNames, own)
		}
		v.Name = s.prefix + v.Name
		v.Allowed = slices.Contains(s.allowed, v.Name)
	}

	var unsafe []string
	for _, v := range slices.Concat(list, ownNames) {
		switch assignment := v.Name + "=" + v.Value; {
		case v.LeftOut():
			unsafe = append(unsafe, v.Name)
		case len(assignment) < maxVariable:
			out.env = append(out.env, assignment)
		case s.envFile != "" || len(s.made) > 0:
			s.tellOnce("%s of %s: only in files, because it is too long for a variable", v.Name, s.app)
		default:
			return fmt.Errorf("the value of %q has %d bytes, and a variable must be shorter than %d KiB; pass it with --template",
				v.Key, len(v.Value), maxVariable>>10)
		}
	}

	if len(unsafe) > 0 {
		s.tellOnce("%s of %s: left out, because it changes what programs run; --allow-env %[1]s passes it on, --prefix renames it",
			strings.Join(unsafe, ","), s.app)
	}
	if s.envFile != "" {
		out.files[s.envFile] = appconfig.Assignments(list)
	}
	return nil
}
