package manual

import (
	"html/template"
	"io/fs"
	"path"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	tables "github.com/yuin/goldmark/extension/ast"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"

	"catena/cmd/internal/console/web"
	"catena/docs"
)

type page struct {
	Title string
	// Body is safe, because its source is a part of the binary, and goldmark leaves raw HTML out.
	Body template.HTML
}

// render converts a page. name is its path in docs.Pages.
func render(name string, source []byte) (page, error) {
	// The default aligns cells with styles, which the content security policy forbids.
	table := extension.NewTable(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute))
	markdown := goldmark.New(goldmark.WithExtensions(table), goldmark.WithParserOptions(parser.WithAutoHeadingID()))
	root := markdown.Parser().Parse(text.NewReader(source))
	adapt(root, name)
	var body strings.Builder
	err := markdown.Renderer().Render(&body, source, root)
	title, _, _ := strings.Cut(strings.TrimPrefix(string(source), "# "), "\n")
	return page{Title: title, Body: template.HTML(body.String())}, err
}

// adapt makes the nodes below parent work in the console.
func adapt(parent ast.Node, name string) {
	for node := parent.FirstChild(); node != nil; {
		next := node.NextSibling()
		adapt(node, name)
		switch node := node.(type) {
		case *ast.Image: // the only one shows the console itself
			parent.RemoveChild(parent, node)
		case *tables.Table: // a wide one scrolls, also with the keyboard
			node.SetAttributeString("tabindex", "0")
		case *ast.Link:
			adaptLink(node, name)
		}
		node = next
	}
}

// adaptLink points a link at the console's copy of its page. A link to any other file becomes text that names the file.
func adaptLink(link *ast.Link, from string) {
	destination := string(link.Destination)
	if strings.HasPrefix(destination, "#") || strings.Contains(destination, ":") {
		return
	}
	target := path.Join("docs", path.Dir(from), destination)
	file, _, _ := strings.Cut(target, "#")
	name, isInManual := strings.CutPrefix(file, "docs/")
	if info, err := fs.Stat(docs.Pages, name); isInManual && err == nil && !info.IsDir() {
		link.Destination = []byte(web.ManualURL(target))
		return
	}
	parent := link.Parent()
	for link.HasChildren() {
		parent.InsertBefore(parent, link, link.FirstChild())
	}
	parent.ReplaceChild(parent, link, ast.NewString([]byte(" (in the source: "+file+")")))
}
