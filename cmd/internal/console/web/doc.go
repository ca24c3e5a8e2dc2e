// Package web is the frame of the console: routes, sign-in, templates, forms and errors. Each Area adds its pages to it.
//
// The console has no rights of its own. A Request signs its calls with the user's key, and sends them to the gateway over a
// connection within the process. So authorization, quotas and audit are those of the API.
//
// Every page is one path segment, names are in the query, and every link is relative. So the console works under any
// path of a proxy, and no name can change the path of a link.
package web
