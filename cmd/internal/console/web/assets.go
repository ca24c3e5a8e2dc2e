package web

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"net/http"
	"path"
)

// assetTypes does not depend on the system's table, because browsers refuse a module with a wrong type.
var assetTypes = map[string]string{".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"}

// assets has the static files of all areas.
type assets struct {
	// version is a digest of all files. It is part of their addresses, so browsers can keep them.
	version string
	files   map[string][]byte // by area/static/file, as in the source tree, so that relative imports work in both
}

func readAssets(areas []Area) assets {
	all, digest := map[string][]byte{}, sha256.New()
	for _, area := range areas {
		if area.Files == nil {
			continue
		}
		for _, name := range must(fs.Glob(area.Files, "static/*")) {
			content := must(fs.ReadFile(area.Files, name))
			all[area.Name+"/"+name] = content
			digest.Write(content)
		}
	}
	return assets{fmt.Sprintf("%.6x", digest.Sum(nil)), all}
}

// url returns the address of area/file.
func (a assets) url(name string) (string, error) {
	name = path.Join(path.Dir(name), "static", path.Base(name))
	if a.files[name] == nil {
		return "", fmt.Errorf("no static file %s", name)
	}
	return "static/" + a.version + "/" + name, nil
}

func (c *Console) serveAsset(w http.ResponseWriter, r *http.Request) {
	all, name := c.assets(), r.PathValue("name")
	if all.files[name] == nil {
		http.NotFound(w, r)
		return
	}
	if r.PathValue("version") == all.version { // during an upgrade, the page can be from another release
		w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
	}
	w.Header().Set("Content-Type", assetTypes[path.Ext(name)])
	_, _ = w.Write(all.files[name]) // it fails only if the browser is gone
}
