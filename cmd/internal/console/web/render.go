package web

import (
	"html/template"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"
)

// Render responds with a page of the route's area.
func (r *Request) Render(page string, data any) error {
	return r.renderPage(r.area, page, problemOf(r.refusal).Status, data)
}

// RenderPart responds with one template of a page, without the layout.
func (r *Request) RenderPart(page, name string, data any) error {
	v := r.newView(r.area, page)
	return v.send(http.StatusOK, v.execute(name, data))
}

// layout is the data of the template "layout".
type layout struct {
	Data any
	Main template.HTML
	Nav  []navGroup
	// Current is the Page of the highlighted Link, and Page that of the request.
	Current, Page string
	// Refusal is set if no form of the page has shown it.
	Refusal error
	Notice  string
	Strip   *Strip
}

type navGroup struct {
	Name  string
	Links []Link
}

func (r *Request) renderPage(area *Area, page string, status int, data any) error {
	v := r.newView(area, page)
	l := layout{Data: data, Main: v.execute("main", data), Nav: r.navigation(), Current: r.route.Nav, Page: r.page(), Strip: r.strip()}
	if !v.hasShownRefusal {
		l.Refusal = r.refusal
	}
	if r.Header.Get("X-Refresh") == "" { // a refresh in another tab must not take it
		r.TakeSealed(noticeCookie, &l.Notice)
	}
	return v.send(status, v.execute("layout", l))
}

func (r *Request) navigation() (groups []navGroup) {
	if r.User == nil {
		return nil
	}
	for _, name := range navGroups {
		group := navGroup{Name: name}
		for _, area := range r.console.areas {
			for _, l := range area.Nav {
				if l.Group == name && r.showsLink(l) {
					group.Links = append(group.Links, l)
				}
			}
		}
		if len(group.Links) > 0 {
			groups = append(groups, group)
		}
	}
	return groups
}

func (r *Request) showsLink(l Link) bool {
	return (r.User.IsOperator || r.console.audiences["GET /"+l.Page] != Operators) && (l.Show == nil || l.Show(r))
}

// isInMenu reports whether the user's menu has a page.
func (r *Request) isInMenu(page string) bool {
	return slices.ContainsFunc(r.console.areas, func(area Area) bool {
		return slices.ContainsFunc(area.Nav, func(l Link) bool { return l.Page == page && r.showsLink(l) })
	})
}

// view is one rendering of a page. After an error it renders nothing more.
type view struct {
	r        *Request
	template *template.Template
	err      error
	// inOtherForm is set while a form is rendered that is not the refused one.
	inOtherForm     bool
	hasShownRefusal bool
}

func (r *Request) newView(area *Area, page string) *view {
	v := &view{r: r}
	if v.template, v.err = r.console.parse(area, page); v.err == nil {
		v.template = must(v.template.Clone()).Funcs(v.funcs())
	}
	return v
}

func (c *Console) frame() *Area { return &c.areas[0] }

// parse returns the templates of a page. Only clones of them may be executed.
func (c *Console) parse(area *Area, page string) (*template.Template, error) {
	const partials = "templates/_*.html"
	name := area.Name + "/" + page
	if t, ok := c.pages.Load(name); ok {
		return t.(*template.Template), nil
	}
	t := template.New(name).Funcs(formats).Funcs(new(view).funcs()).Funcs(area.Funcs)
	t, err := must(t.ParseFS(files, partials)).ParseFS(area.Files, append(must(fs.Glob(area.Files, partials)), "templates/"+page+".html")...)
	if err == nil {
		c.pages.Store(name, t)
	}
	return t, err
}

func (v *view) execute(name string, data any) template.HTML {
	var b strings.Builder
	if v.err == nil {
		v.err = v.template.ExecuteTemplate(&b, name, data)
	}
	return template.HTML(b.String())
}

// include is like the action "template", which takes only a constant name.
func (v *view) include(name string, data any) (template.HTML, error) {
	html := v.execute(name, data)
	return html, v.err
}

func (v *view) send(status int, body template.HTML) error {
	if v.err != nil {
		v.r.console.cfg.Log.Error("cannot render console page", "err", v.err)
		return Errorf(http.StatusInternalServerError, "The page cannot be shown: %v.", v.err)
	}
	v.r.W.Header().Set("Content-Type", "text/html; charset=utf-8")
	v.r.W.WriteHeader(status)
	_, err := io.WriteString(v.r.W, string(body))
	return err
}

// funcs returns the template functions that depend on the request.
func (v *view) funcs() template.FuncMap {
	return template.FuncMap{
		"allows":    v.r.Allows,
		"isInMenu":  v.r.isInMenu,
		"foldersIn": v.r.foldersIn,
		"include":   v.include,
		"place":     v.r.Place,
		"site":      v.r.site,
		"user":      func() *User { return v.r.User },
		"static":    func(name string) (string, error) { return v.r.console.assets().url(name) },
		"formError": v.formError, "typed": v.typed, "chosen": v.chosen,
	}
}

// formError begins the form that posts to a page, and shows why it was refused. It must precede the form's fields.
func (v *view) formError(page string) template.HTML {
	if v.inOtherForm = v.r.refusal == nil || v.r.page() != page; v.inOtherForm {
		return ""
	}
	v.hasShownRefusal = true
	return v.execute("refusal", v.r.refusal)
}

// typed returns what a field of the refused form had, or else its initial value.
func (v *view) typed(field string, initial any) any {
	if v.r.refusal == nil || v.inOtherForm || !v.r.PostForm.Has(field) {
		return initial
	}
	return v.r.PostForm.Get(field)
}

// chosen is like typed for a checkbox, a radio button or an option.
func (v *view) chosen(field, value string, initial bool) bool {
	if v.r.refusal == nil || v.inOtherForm {
		return initial
	}
	return slices.Contains(v.r.PostForm[field], value)
}
