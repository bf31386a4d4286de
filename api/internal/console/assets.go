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
			f := newFile(mustRead(name), contentType, filePolicy)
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

// newPage returns an HTML file with the assets' version in its links and attributes on its root.
func newPage(name, attributes, ancestors string) *file {
	html := strings.NewReplacer(
		assetsPath+"@/", assetsPath+assets().version+"/",
		"<html", "<html"+attributes,
	).Replace(string(mustRead("assets/" + name)))
	return newFile([]byte(html), "text/html; charset=utf-8", pagePolicy+ancestors)
}

// mustRead returns an embedded file. Only a wrong name in this package can make it panic.
func mustRead(name string) []byte {
	content, err := embedded.ReadFile(name)
	if err != nil {
		panic(err)
	}
	return content
}
