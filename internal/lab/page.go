package lab

import (
	"embed"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strings"

	"github.com/coord-kv/coord/api/console/web"
	"github.com/coord-kv/coord/internal/base/lazy"
)

//go:embed ui/*.html ui/*.css ui/*.js
var ui embed.FS

func page() fs.FS {
	files, _ := fs.Sub(ui, "ui")
	return files
}

// savedPage takes the styles, the import map, the run and the licences. Package json escapes "<", so no value can end its script.
const savedPage = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width,initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; script-src 'unsafe-inline' data:; style-src 'unsafe-inline'">
<title>Saved run · coord consistency lab</title>
<style>%s</style>
<script type="importmap">{"imports":%s}</script>
<script type="application/json" id="saved">%s</script>
<script type="text/plain" id="licences">%s</script>
<script type="module">import 'app.js'</script>
<body></body>
</html>
`

var relativeImport = lazy.Regexp(`from ?['"](\.[^'"]+)['"]`)

// export answers with the page and the current run as one file. Each module becomes a data URL. Such a module can't import by a
// relative URL, so the imports go through an import map.
func (l *Lab) export(w http.ResponseWriter, _ *http.Request) {
	r := l.current.Load()
	if r == nil {
		fail(w, http.StatusConflict, errNoRun)
		return
	}
	var styles, licences strings.Builder
	modules := map[string]string{}
	for _, files := range []fs.FS{web.Shared, page()} {
		fs.WalkDir(files, ".", func(name string, _ fs.DirEntry, _ error) error {
			switch data, _ := fs.ReadFile(files, name); path.Ext(name) {
			case ".css":
				styles.Write(data)
			case ".txt":
				licences.Write(data)
			case ".js":
				data = relativeImport().ReplaceAllFunc(data, func(from []byte) []byte {
					return fmt.Appendf(nil, "from %q", path.Join(path.Dir(name), string(relativeImport().FindSubmatch(from)[1])))
				})
				modules[name] = "data:text/javascript;base64," + base64.StdEncoding.EncodeToString(data)
			}
			return nil
		})
	}
	imports, _ := json.Marshal(modules)
	saved, _ := json.Marshal(l.describe(r, 0))
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="%s-%s.html"`, r.scenario.ID, r.variant.ID))
	fmt.Fprintf(w, savedPage, &styles, imports, saved, &licences)
}
