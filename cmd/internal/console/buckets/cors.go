package buckets

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"catena/cmd/internal/console/web"
	"catena/s3api/bucketsetting"
	"catena/s3api/cors"
	"catena/s3api/s3xml"
)

// CORS reads the CORS rules.
func (b bucket) CORS() setting[cors.Rules] { return read(b, bucketsetting.CORS, s3xml.DecodeCORS) }

func (b bucket) writeCORS(rules cors.Rules, message string) error {
	var document []byte
	if len(rules) > 0 {
		document = s3xml.CORS(rules).AppendXML(nil)
	}
	if err := b.write(bucketsetting.CORS, nil, document); err != nil {
		return err
	}
	return b.done(message)
}

type corsPage struct {
	Bucket, RuleID string
	Rule           cors.Rule
	Methods        []string
}

// Allows reports whether the rule has a method.
func (p corsPage) Allows(method string) bool { return slices.Contains(p.Rule.Methods, method) }

func corsForm(b bucket) error {
	rules := b.CORS()
	if rules.Err != nil {
		return rules.Err
	}
	p := corsPage{
		Bucket: b.Name, RuleID: b.FormValue("rule"), Methods: []string{"GET", "HEAD", "PUT", "POST", "DELETE"},
		Rule: cors.Rule{Methods: []string{"GET", "HEAD"}, Headers: []string{"*"}, Expose: []string{"ETag"}},
	}
	if i, err := findRule(b, rules.Value); err == nil {
		p.Rule = rules.Value[i]
	} else if p.RuleID != "" && b.Method == http.MethodGet {
		return err
	}
	return b.Render("cors", p)
}

func saveCORS(b bucket) error {
	old := b.CORS()
	rules, rule, err := editRule(b, old.Value)
	if err := cmp.Or(old.Err, err); err != nil {
		return err
	}
	rule.ID, rule.Methods = b.text("id", rule.ID), b.PostForm["method"]
	rule.Origins, rule.Headers, rule.Expose = b.Words("origins"), b.Words("headers"), b.Words("expose")
	if rule.MaxAge, err = b.number("max-age", "Cache time", 0); err != nil {
		return err
	}
	if len(rule.Origins) == 0 || len(rule.Methods) == 0 {
		return invalid("A rule needs an origin and a method.")
	}
	for _, origin := range rule.Origins {
		if strings.Count(origin, "/") > 2 || origin != "null" && !strings.Contains(origin, "://") && !strings.Contains(origin, "*") {
			return invalid("No browser sends the origin %.100q. Write it with a scheme and without a path or final slash, like https://app.example.com.", origin)
		}
	}
	if err := (cors.Rules{*rule}).Validate(); err != nil { // the gateway's error would name a line of XML
		return err
	}
	return b.writeCORS(rules, "Saved the CORS rule.")
}

func deleteCORS(b bucket) error {
	old := b.CORS()
	i, err := findRule(b, old.Value)
	if err != nil {
		return cmp.Or(old.Err, err)
	}
	if rule := old.Value[i]; !b.Confirmed() {
		return b.Confirm(web.Confirmation{
			Title: "Delete this CORS rule?", Text: "Web pages that rely on it stop working. You will lose:", Action: "Delete rule", Back: b.settingsURL(),
			Lost: []string{strings.Join(rule.Methods, ", ") + " from pages at " + strings.Join(rule.Origins, ", ")},
		})
	}
	return b.writeCORS(slices.Delete(old.Value, i, i+1), "Deleted the CORS rule.")
}
