package web

import (
	"fmt"
	"html/template"
)

const (
	circle = "M3 12a9 9 0 1 0 18 0a9 9 0 1 0-18 0"
	square = "M6 4h12a2 2 0 0 1 2 2v12a2 2 0 0 1-2 2H6a2 2 0 0 1-2-2V6a2 2 0 0 1 2-2"
	tray   = "M4 16v2a2 2 0 0 0 2 2h12a2 2 0 0 0 2-2v-2"
)

// icons has SVG paths that are stroked on a grid of 24 by 24.
var icons = map[string]string{
	"activity": "M3 12h4l3-7 4 14 3-7h4",
	"alert":    "M12 4l9.5 16h-19zM12 10v4M12 17v.1",
	"bucket":   "M4 6.5a8 2.5 0 1 0 16 0a8 2.5 0 1 0-16 0l2 12c.5 2.7 11.5 2.7 12 0l2-12",
	"chart":    "M4 4v16h16M8 15l4-5 3 3 5-6",
	"check":    "M5 12.5l4.5 4.5L19 7",
	"chevron":  "M9 6l6 6-6 6",
	"clock":    circle + "M12 7v5l3 2",
	"copy":     "M9 9h11v11H9zM5 15H4V4h11v1",
	"disk":     "M3 13l3-8h12l3 8v6H3zM3 13h18M7 16h.1M10 16h.1",
	"download": tray + "M12 4v11M7.5 10.5L12 15l4.5-4.5",
	"edit":     "M4 20l1-5L16 4l4 4L9 19zM13.5 6.5l4 4",
	"file":     "M14 3H7a2 2 0 0 0-2 2v14a2 2 0 0 0 2 2h10a2 2 0 0 0 2-2V8zM14 3v5h5",
	"folder":   "M3 7a2 2 0 0 1 2-2h4l2 2.5h8a2 2 0 0 1 2 2V17a2 2 0 0 1-2 2H5a2 2 0 0 1-2-2z",
	"globe":    circle + "h18M12 3c-5 5-5 13 0 18c5-5 5-13 0-18",
	"help":     circle + "M9.5 9.5a2.5 2.5 0 1 1 3.5 2.3q-1 .5-1 1.7M12 17v.1",
	"history":  "M4 9a8.5 8.5 0 1 1 0 6M3.5 4v5h5M12 8v4l3 2",
	"image":    square + "M4 17l5-5 8 8M15 9h.1M14 17l3-3 3 3",
	"info":     circle + "M12 11v5M12 8v.1",
	"key":      "M4 16a4 4 0 1 0 8 0a4 4 0 1 0-8 0M11 13l9-9M17 7l3 3M14 10l2 2",
	"link":     "M9 15l6-6M11 6.5l1.5-1.5a4.5 4.5 0 0 1 6.5 6.5L17.5 13M13 17.5L11.5 19A4.5 4.5 0 0 1 5 12.5L6.5 11",
	"lock":     "M5 11h14v9H5zM8 11V8a4 4 0 0 1 8 0v3",
	"logout":   "M10 4H6a2 2 0 0 0-2 2v12a2 2 0 0 0 2 2h4M10 12h10M16 8l4 4-4 4",
	"menu":     "M4 7h16M4 12h16M4 17h16",
	"pause":    "M9 5v14M15 5v14",
	"play":     "M7 5l12 7-12 7z",
	"plus":     "M12 5v14M5 12h14",
	"search":   "M4 10.5a6.5 6.5 0 1 0 13 0a6.5 6.5 0 1 0-13 0M15.5 15.5L20 20",
	"server":   square + "M4 12h16M8 8h.1M8 16h.1",
	"settings": "M4 7h16M4 17h16M9 4v6M15 14v6",
	"shield":   "M12 3l8 3v6c0 4-3 7.5-8 9-5-1.5-8-5-8-9V6z",
	"trash":    "M4 7h16M9 7V4h6v3M6 7l1 13h10l1-13M10 11v5M14 11v5",
	"upload":   tray + "M12 15V4M7.5 8.5L12 4l4.5 4.5",
	"user":     "M8 8a4 4 0 1 0 8 0a4 4 0 1 0-8 0M5 20c1-6.5 13-6.5 14 0",
	"users":    "M6 8.5a3.5 3.5 0 1 0 7 0a3.5 3.5 0 1 0-7 0M3 20c1-6.5 12-6.5 13 0M16 5.5c3 1 3 5 0 6M18 15.5q2.5 1.2 3 4.5",
	"video":    square + "M10 9l5 3-5 3z",
	"x":        "M6 6l12 12M18 6L6 18",
}

func icon(name string) (template.HTML, error) {
	if icons[name] == "" {
		return "", fmt.Errorf("no icon %q", name)
	}
	return template.HTML(`<svg class="icon" viewBox="0 0 24 24" aria-hidden="true"><path d="` + icons[name] + `"/></svg>`), nil
}
