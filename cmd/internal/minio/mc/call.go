package mc

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"catena/cmd/internal/minio/dialect"
	"catena/s3api/edge"
	"catena/s3api/iam"
	"catena/s3api/iam/query"
	"catena/s3api/s3err"
	"catena/s3api/sigv4"
)

// call is the state of one request. A handler authorizes an IAM action before its result depends on the snapshot.
type call struct {
	*adapter
	*query.Batch
	permit *permit
	ctx    context.Context
	req    *edge.Request
	// principal is that of req, or the sender of its token.
	principal sigv4.Principal
	body      []byte
	actions   []string // the values of dialect.ActionKey
	// question is what the handler needs to know from the LDAP directory, and answer its result. See ask.
	question func() (string, error)
	answer   string
}

// object is a JSON object in a response.
type object = map[string]any

// Values implements policy.Context.
func (c *call) Values(key string) []string {
	if key == dialect.ActionKey {
		return c.actions
	}
	return c.Authorizer.RequestKeys(c.req).Values(key)
}

func (c *call) account() string { return c.Caller.Principal.Account }

func (c *call) param(name string) string { return c.req.Query.Get(name) }

// params returns the distinct values of a repeated parameter.
func (c *call) params(name string) (values []string) {
	for _, p := range c.req.Query {
		if p.Name == name && !slices.Contains(values, p.Value) {
			values = append(values, p.Value)
		}
	}
	return values
}

// decode parses the body. Its error omits the cause, which may quote a secret.
func (c *call) decode(v any) error {
	if json.Unmarshal(c.body, v) != nil {
		return invalid("The body is not the JSON object that this route takes.")
	}
	return nil
}

// nouns spells the kinds as in IAM's actions and MinIO's error codes.
var nouns = map[iam.Kind]string{iam.KindUser: "User", iam.KindGroup: "Group", iam.KindPolicy: "Policy"}

// on executes an action on a user, a group, or the caller's own root. In the action, % stands for the kind.
func (c *call) on(e *iam.Entity, action string, pairs ...string) error {
	if e.Kind != iam.KindAccount {
		pairs = append(pairs, nouns[e.Kind]+"Name", e.Name)
	}
	return c.Do(strings.Replace(action, "%", nouns[e.Kind], 1), pairs...)
}

// onEach executes an action once for each value of a parameter.
func (c *call) onEach(e *iam.Entity, action, param string, values []string) error {
	for _, value := range values {
		if err := c.on(e, action, param, value); err != nil {
			return err
		}
	}
	return nil
}

// named returns the entity with exactly this name, or nil. IAM ignores case, but MinIO's Alice and alice are two users.
func (c *call) named(kind iam.Kind, name string) *iam.Entity {
	if e := c.ByName(kind, c.account(), name); e != nil && e.Name == name {
		return e
	}
	return nil
}

// find returns a user or group that the caller may see.
func (c *call) find(kind iam.Kind, name string) (*iam.Entity, error) {
	if err := c.on(&iam.Entity{Kind: kind, Name: name}, "Get%"); err != nil && !s3err.Is(err, iam.NoSuchEntity) {
		return nil, err
	}
	if e := c.named(kind, name); e != nil {
		return e, nil
	}
	return nil, notFound(kind)
}

// findOrCreate is like find, and reports whether it has created the entity.
func (c *call) findOrCreate(kind iam.Kind, name string) (e *iam.Entity, isNew bool, err error) {
	if e, err = c.find(kind, name); !s3err.Is(err, notFoundCode(kind)) {
		return e, false, err
	}
	err = c.on(&iam.Entity{Kind: kind, Name: name}, "Create%")
	return c.named(kind, name), true, explainConflict(err)
}

// explainConflict adds the reason why a name that was not found is taken.
func explainConflict(err error) error {
	if s3err.Is(err, iam.EntityAlreadyExists) {
		return invalid("%s Unlike at MinIO, names must differ in more than case.", s3err.From(err).Message)
	}
	return err
}

func notFoundCode(kind iam.Kind) s3err.Code { return s3err.Code("XMinioAdminNoSuch" + nouns[kind]) }

// notFound has exactly MinIO's message, without the name, because clients compare such messages.
func notFound(kind iam.Kind) error {
	if kind == iam.KindPolicy {
		return failure(http.StatusNotFound, notFoundCode(kind), "The canned policy does not exist. (Specified canned policy does not exist)")
	}
	return failure(http.StatusNotFound, notFoundCode(kind), "The specified %s does not exist. (Specified %[1]s does not exist)", kind)
}

// describe applies f to the groups or policies with the ids, and sorts the results. It omits lost ones.
func (c *call) describe(ids []string, f func(*iam.Entity) string) (texts []string) {
	for _, id := range ids {
		if e := c.ByID(id); e != nil {
			texts = append(texts, f(e))
		}
	}
	slices.Sort(texts)
	return texts
}

func nameOf(e *iam.Entity) string { return e.Name }

// remove deletes a user or group with its policies.
func (c *call) remove(e *iam.Entity) error {
	if err := c.detachAll(e); err != nil {
		return err
	}
	if err := c.onEach(e, "Delete%Policy", "PolicyName", slices.Sorted(maps.Keys(e.Inline))); err != nil {
		return err
	}
	return c.on(e, "Delete%")
}

// parseStatus returns IAM's word for a status.
func parseStatus(status string) (string, error) {
	switch status {
	case "enabled", "on":
		return "Active", nil
	case "disabled", "off":
		return "Inactive", nil
	}
	return "", invalid("The status must be enabled or disabled.")
}

func formatStatus(disabled bool) string {
	if disabled {
		return "disabled"
	}
	return "enabled"
}

// setStatus enables or disables a user or group.
func (c *call) setStatus(e *iam.Entity, status string) error {
	status, err := parseStatus(status)
	if err != nil {
		return err
	}
	return c.on(e, "Set%Status", "Status", status)
}
