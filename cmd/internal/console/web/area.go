package web

import (
	"html/template"
	"io/fs"
)

// Area is a part of the console.
type Area struct {
	// Name is the first element in the names of its static files.
	Name string
	// Files has the folders templates and static, or is nil. A page, templates/NAME.html, defines "title", "main" and optionally
	// "head". It can use what templates/_*.html of its area and of the frame define.
	Files  fs.FS
	Funcs  template.FuncMap
	Nav    []Link
	Routes []Route
	// SignIn returns other ways to sign in. It is optional.
	SignIn func(*Request) []Link
	// Strip returns the bad news that is already known, or nil. It must not wait. At most one area has it.
	Strip func(*Request) *Strip
}

// Link is an entry of the navigation.
type Link struct {
	// Group is one of navGroups.
	Group             string
	Label, Page, Icon string
	// Show is optional. A link is also hidden from users outside the Audience of its page.
	Show func(*Request) bool
}

var navGroups = []string{"Storage", "Access", "Cluster"}

// homePage is where a user arrives.
const homePage = "buckets"

// Audience is who may use a route.
type Audience int

// The audiences.
const (
	SignedIn Audience = iota
	Anybody
	Operators
)

// Route is a page or an action. A GET must change nothing, because other sites can cause one.
type Route struct {
	// Pattern is a method and a path of one segment, such as "GET /users".
	Pattern string
	// Nav is the Page of the Link to highlight.
	Nav      string
	Audience Audience
	Handle   func(*Request) error
	// Form renders the page that has the form, if Handle fails. That page shows the error and what was typed.
	Form func(*Request) error
	// Stream lets a request last while it makes progress, and leaves the body of a PUT to Handle.
	Stream bool
}
