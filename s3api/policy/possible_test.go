package policy

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCouldAllow(t *testing.T) {
	named := func(effect, rest string) Named {
		p, err := Parse(`{"Version":"2012-10-17","Statement":{"Effect":"`+effect+`",`+rest+`}}`, IdentityPolicy)
		require.NoError(t, err)
		return Named{Policy: p}
	}
	const (
		always    = `"Action":"iam:*","Resource":"*"`
		somewhere = `"Action":"iam:Create*","Resource":"arn:aws:iam::*:user/${aws:username}-*"`
		sometimes = always + `,"Condition":{"Bool":{"aws:SecureTransport":"true"}}`
	)
	all, other := named("Allow", always), named("Allow", `"Action":"s3:*","Resource":"*"`)
	for name, c := range map[string]struct {
		set        Set
		root, want bool
	}{
		"no policy":       {},
		"root":            {root: true, want: true},
		"other actions":   {set: Set{Identity: []Named{other}}},
		"some resources":  {set: Set{Identity: []Named{named("Allow", somewhere)}}, want: true},
		"a condition":     {set: Set{Identity: []Named{named("Allow", sometimes)}}, want: true},
		"partial denials": {set: Set{Identity: []Named{all, named("Deny", somewhere), named("Deny", sometimes)}}, want: true},
		"full denial":     {set: Set{Identity: []Named{all, named("Deny", always)}}},
		"limited key":     {set: Set{Key: []Named{all, other}}, root: true},
		"limited session": {set: Set{Identity: []Named{all}, Session: []Named{other}}},
	} {
		require.Equal(t, c.want, c.set.CouldAllow(Principal{Root: c.root}, "iam:CreateUser"), name)
	}
}
