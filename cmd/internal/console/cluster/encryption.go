package cluster

import (
	"net/http"
	"strings"

	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
)

func showEncryption(r request) error {
	root, err := adminapi.OpKMS.Call(r.Context(), r.admin, adminapi.KMSRequest{Action: adminapi.KMSStatus})
	if err != nil {
		return err
	}
	named, err := adminapi.OpKMS.Call(r.Context(), r.admin, adminapi.KMSRequest{Action: adminapi.KMSList})
	return r.render("encryption", fields{"Root": root.Status, "Keys": named.Keys, "KeysErr": err})
}

// keyChanges has the notice for each action of the page. The others can give up data, and remain commands.
var keyChanges = map[string]string{
	adminapi.KMSCreate:  "Created the key. Choose it in a bucket's settings.",
	adminapi.KMSRotate:  "New objects use a new version of the key. Existing ones keep theirs.",
	adminapi.KMSDisable: "Disabled the key.",
	adminapi.KMSEnable:  "Enabled the key.",
}

func changeKey(r request) error {
	in := adminapi.KMSRequest{Action: r.FormValue("action"), Account: strings.TrimSpace(r.FormValue("account")), Name: strings.TrimSpace(r.FormValue("key"))}
	notice, ok := keyChanges[in.Action]
	if !ok {
		return web.Errorf(http.StatusBadRequest, "The page has no action %.20q.", in.Action)
	}
	if in.Action == adminapi.KMSDisable && !r.Confirmed() {
		return r.Confirm(web.Confirmation{
			Title: "Disable the key " + in.Name + "?", Text: "Nothing is deleted. Until you enable it again, clients will lose:",
			Lost:   []string{"Reads of all objects that are encrypted with it", "Writes to buckets that have it as their default"},
			Action: "Disable key", Back: "encryption",
		})
	}
	if _, err := adminapi.OpKMS.Call(r.Context(), r.admin, in); err != nil {
		return err
	}
	return r.Done("encryption", notice)
}
