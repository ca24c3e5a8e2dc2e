package objects

import "catena/cmd/internal/console/web"

// step returns the handler that leads from an object to the file after it, or before it, in a view of a folder.
// Finding that file can take a scan, so it is done only when the user asks.
func step(isBackward bool, atEnd string) func(*web.Request) error {
	return onObject(func(r *web.Request, o object) error {
		p := newFolderPage(r, folderOf(r))
		w, err := p.windowAt(o)
		if err != nil {
			return err
		}
		w.isBackward, w.skipsFolders = isBackward, true
		if err := p.find(w, func() error { return nil }); err != nil {
			return err
		}
		for _, e := range w.nearest.Items {
			if e.Key != o.Key {
				return r.Redirect(e.Current().URL("object"))
			}
		}
		return r.Done(o.URL("object"), atEnd)
	})
}

// windowAt returns a window with an object as its edge, in the order that the folder's page has.
func (p *folderPage) windowAt(o object) (*window, error) {
	w, err := newWindow(p.view)
	if err != nil {
		return nil, err
	}
	// Only a listing has the date to the millisecond. An object that is gone keeps its place among the names.
	own, _, err := p.listing(o.Key).page(p.r)
	if err != nil {
		return nil, err
	}
	w.edge = &entry{object: o}
	for _, e := range own {
		if e.Key == o.Key && e.IsLatest && !e.IsFolder {
			w.edge = &e
		}
	}
	if w.order == keyOrder {
		_, more, _ := p.listing(p.Prefix).page(p.r) // the scan reports errors
		if more == nil {
			w.order = "name"
		}
	}
	return w, nil
}
