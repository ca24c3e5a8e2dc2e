package web

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
)

const (
	placeCookie = "place"
	// maxPlace keeps the cookie small, because each request carries it.
	maxPlace = 300
)

// RememberPlace stores the address of the list that the user is looking at, with its search and its page.
func (r *Request) RememberPlace(address string) {
	isRefresh := r.Header.Get("X-Refresh") != "" // A list that refreshes itself can be in another tab.
	if len(address) <= maxPlace && !isRefresh {
		r.SetSealed(placeCookie, address, sessionLifetime)
	}
}

// Place returns the address at which the user has left a list, or its beginning if they have opened another list since.
func (r *Request) Place(list string) string {
	var address string
	if r.readSealed(placeCookie, &address) && strings.HasPrefix(address, list+"?") {
		return address
	}
	return list
}

// withReopened adds a GET for each address that has only a POST. Browsers keep such an address in their history and their tabs.
func withReopened(routes []Route) []Route {
	all := slices.Clone(routes)
	for _, post := range routes {
		path, isPost := strings.CutPrefix(post.Pattern, "POST ")
		hasGet := slices.ContainsFunc(routes, func(other Route) bool { return other.Pattern == "GET "+path })
		if isPost && !hasGet {
			all = append(all, Route{Pattern: "GET " + path, Nav: post.Nav, Audience: post.Audience, Handle: post.reopen})
		}
	}
	return all
}

// reopen shows the page that has the route's form. If that is gone, as after a deletion, it leads to the list above.
func (route Route) reopen(r *Request) error {
	list := cmp.Or(route.Nav, homePage)
	if route.Form == nil {
		return r.Redirect(list)
	}
	err := route.Form(r)
	switch Status(err) {
	case http.StatusNotFound:
		return r.Done(list, Message(err))
	case http.StatusBadRequest: // only the body of the POST has named the subject
		return r.Redirect(list)
	}
	return err
}
