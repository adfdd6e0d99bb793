package valuefile

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"

	"github.com/coord-kv/coord/internal/base/datafile"
	"github.com/coord-kv/coord/internal/base/userfile"
)

// maxTOML is the maximum size of a file, four times that of a configuration. It limits the depth of tables, which the library doesn't.
const maxTOML = 1 << 20

// tomlValues returns the values like those of YAML: the keys of tables are joined by dots, and an array becomes JSON.
// TOML has types, so a value is written in its usual form: 0x10 is 16.
func tomlValues(text string) (map[string]string, error) {
	if len(text) > maxTOML {
		return nil, &userfile.Error{What: fmt.Sprintf("a TOML file can have at most %d MiB", maxTOML>>20)}
	}
	var root map[string]any
	if err := toml.Unmarshal([]byte(text), &root); err != nil {
		e := &userfile.Error{What: "it is not TOML: " + strings.TrimPrefix(err.Error(), "toml: ")}
		if at, ok := errors.AsType[*toml.DecodeError](err); ok {
			e.Line, _ = at.Position()
		}
		if strings.Contains(e.What, "U+00C2") && strings.Contains(text, "\u00a0") { // the library names only the first byte
			e.What = "there is a no-break space outside of quotes; replace it with a normal space"
		}
		return nil, e
	}
	if len(root) == 0 {
		return nil, errNoValues
	}
	values := map[string]string{}
	return values, addTable(values, "", root)
}

func addTable(values map[string]string, prefix string, table map[string]any) error {
	for _, name := range slices.Sorted(maps.Keys(table)) {
		key := prefix + name
		if len(key) > datafile.MaxKey {
			return &userfile.Error{What: fmt.Sprintf("the key %.64q… is longer than %d bytes", key, datafile.MaxKey)}
		}
		if inner, ok := table[name].(map[string]any); ok && len(inner) > 0 {
			if err := addTable(values, key+".", inner); err != nil {
				return err
			}
			continue
		}
		if _, taken := values[key]; taken {
			return &userfile.Error{What: fmt.Sprintf("two keys become %q, because the keys of tables are joined by dots", key)}
		}
		v := forJSON(table[name])
		if s, ok := v.(string); ok {
			values[key] = s
			continue
		}
		var text strings.Builder
		e := json.NewEncoder(&text)
		e.SetEscapeHTML(false)
		if err := e.Encode(v); err != nil {
			return &userfile.Error{What: fmt.Sprintf("the value of %q can't become JSON: %v", key, err)}
		}
		values[key] = strings.TrimSuffix(text.String(), "\n")
	}
	return nil
}

// forJSON replaces the values that JSON lacks by strings. It changes arrays and tables in place.
func forJSON(value any) any {
	switch v := value.(type) {
	case []any:
		for i := range v {
			v[i] = forJSON(v[i])
		}
	case map[string]any:
		for key := range v {
			v[key] = forJSON(v[key])
		}
	case float64:
		if math.IsInf(v, 0) || math.IsNaN(v) {
			return strings.TrimPrefix(strings.ToLower(fmt.Sprint(v)), "+")
		}
		if v == math.Trunc(v) && math.Abs(v) < 1e21 { // JSON would write 1.0 as an integer
			return json.Number(strconv.FormatFloat(v, 'f', 1, 64))
		}
	case time.Time:
		return v.Format(time.RFC3339Nano)
	case fmt.Stringer: // a date or time without a zone
		return v.String()
	}
	return value
}
