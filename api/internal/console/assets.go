package console

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"path"
	"strings"
	"sync"
)

//go:embed assets
var embedded embed.FS

// assetTypes has the content types by extension. Package mime would depend on the host's settings.
// HTML is absent, because a page must be served with its own policy.
var assetTypes = map[string]string{
	".css": "text/css; charset=utf-8",
	".js":  "text/javascript; charset=utf-8",
	".svg": svgType,
}

// An assetSet holds the scripts, style sheets and images.
type assetSet struct {
	files map[string]*file // by path below the folder assets

	// version is a hash of all files, and a folder in their URLs. Modules import each other by
	// relative paths, so they need no rewriting.
	version string
}

// assets returns the embedded assets. It compresses them at the first call.
var assets = sync.OnceValue(func() *assetSet {
	set, hash := &assetSet{files: map[string]*file{}}, sha256.New()
	err := fs.WalkDir(embedded, "assets", func(name string, _ fs.DirEntry, err error) error {
		if contentType := assetTypes[path.Ext(name)]; contentType != "" {
			f := newFile(mustRead(name), contentType, filePolicy).compress()
			set.files[strings.TrimPrefix(name, "assets/")] = f
			hash.Write([]byte(name + f.tag))
		}
		return err
	})
	if err != nil {
		panic(err)
	}
	set.version = hex.EncodeToString(hash.Sum(nil)[:8])
	return set
})

// maxPageDepth limits the slashes in the path of a page.
const maxPageDepth = 16

// A page is an HTML file.
type page struct {
	name       string
	attributes string // of its root element
	ancestors  string // the value of frame-ancestors
}

// at returns the page for a path, or nil if that is too deep. Its links have the assets' version.
// They are relative, so they also work under a sub-path that the server does not know.
func (p page) at(path string) *file {
	depth := strings.Count(path, "/")
	if depth > maxPageDepth {
		return nil
	}
	html := strings.NewReplacer(
		assetsPath+"@/", strings.Repeat("../", depth-1)+assetsPath[1:]+assets().version+"/",
		"<html", "<html"+p.attributes,
	).Replace(string(mustRead("assets/" + p.name)))
	return newFile([]byte(html), "text/html; charset=utf-8", pagePolicy+p.ancestors)
}

// mustRead returns an embedded file. Only a wrong name in this package can make it panic.
func mustRead(name string) []byte {
	content, err := embedded.ReadFile(name)
	if err != nil {
		panic(err)
	}
	return content
}
