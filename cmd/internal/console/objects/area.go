package objects

import (
	"embed"
	"html/template"
	"net/url"

	"catena/cmd/internal/console/web"
)

//go:embed all:templates static
var files embed.FS

// Area returns the pages for folders and objects.
func Area() web.Area {
	folder, object := onFolder(showFolder), onObject(showObject)
	routes := []web.Route{
		{Pattern: "GET /objects", Handle: folder},
		{Pattern: "GET /objects-scan", Handle: onFolder(scanFolder), Stream: true},
		{Pattern: "GET /objects-all", Handle: onFolder(selectAll), Stream: true},
		{Pattern: "POST /folder-add", Handle: onFolder(addFolder), Form: folder},
		{Pattern: "POST /objects-delete", Handle: onSelection(deleteSelection), Form: folder},
		{Pattern: "POST /objects-purge", Handle: onSelection(purgeSelection), Form: folder, Stream: true},
		{Pattern: "POST /objects-undelete", Handle: onSelection(undeleteSelection), Form: folder, Stream: true},
		{Pattern: "POST /objects-rename", Handle: onSelection(renaming.submit), Form: renaming.showAgain, Stream: true},
		{Pattern: "POST /objects-move", Handle: onSelection(moving.submit), Form: moving.showAgain, Stream: true},
		{Pattern: "POST /objects-copy", Handle: onSelection(copying.submit), Form: copying.showAgain, Stream: true},
		{Pattern: "GET /zip", Handle: onFolder(zipFolder), Stream: true},
		{Pattern: "POST /zip", Handle: onSelection(sendZip), Form: folder, Stream: true},

		{Pattern: "GET /size-scan", Handle: onFolder(scanSize), Stream: true},
		{Pattern: "GET /space", Handle: onFolder(showSpace)},
		{Pattern: "GET /space-scan", Handle: onFolder(scanSpace), Stream: true},
		{Pattern: "POST /unfinished-abort", Handle: onObject(abortUnfinished), Form: onFolder(showSpace)},
		{Pattern: "POST /unfinished-abort-all", Handle: onFolder(abortAllUnfinished), Form: onFolder(showSpace), Stream: true},
		{Pattern: "GET /empty", Handle: onFolder(showEmpty)},
		{Pattern: "POST /empty", Handle: onFolder(emptyBucket), Form: onFolder(showEmpty), Stream: true},

		{Pattern: "GET /object", Handle: object},
		{Pattern: "GET /object-next", Handle: step(false, "This is the last file."), Stream: true},
		{Pattern: "GET /object-previous", Handle: step(true, "This is the first file."), Stream: true},
		{Pattern: "GET /content", Handle: onObject(sendContent), Stream: true},
		{Pattern: "POST /object-tags", Handle: onObject(saveTags), Form: object},
		{Pattern: "POST /object-metadata", Handle: onObject(saveMetadata), Form: object},
		{Pattern: "POST /object-retention", Handle: onObject(saveRetention), Form: object},
		{Pattern: "POST /object-hold", Handle: onObject(saveHold), Form: object},
		{Pattern: "POST /version-restore", Handle: onObject(restoreVersion), Form: object},
		{Pattern: "POST /version-delete", Handle: onObject(deleteVersion), Form: object},
		{Pattern: "POST /share", Handle: onObject(share), Form: object},
		{Pattern: "GET /shared", Handle: sendShared, Audience: web.Anybody, Stream: true},

		{Pattern: "PUT /upload", Handle: onObject(upload), Stream: true},
		{Pattern: "POST /upload-begin", Handle: onObject(beginUpload)},
		{Pattern: "POST /upload-complete", Handle: onObject(completeUpload)},
		{Pattern: "POST /upload-abort", Handle: onObject(abortUpload)},
	}
	for i := range routes {
		routes[i].Nav = "buckets"
	}
	return web.Area{Name: "objects", Files: files, Routes: routes, Funcs: template.FuncMap{"selectable": url.QueryEscape}}
}
