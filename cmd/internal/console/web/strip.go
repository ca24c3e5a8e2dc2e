package web

// Strip is bad news that every page shows to operators. Pages poll the route "GET /strip", which answers with the template "strip".
type Strip struct {
	// Tone is the class "warn" or "bad".
	Tone, Text string
	// Step is the button for the next step, or nil.
	Step *Link
}

// strip returns the news for the user, or nil.
func (r *Request) strip() *Strip {
	if r.User == nil || !r.User.IsOperator {
		return nil
	}
	for _, area := range r.console.areas {
		if area.Strip != nil {
			return area.Strip(r)
		}
	}
	return nil
}
