package adminapi

import (
	"errors"
	"time"
)

// OpSignInTest tries each step of a person's sign-in, and changes nothing.
var OpSignInTest = declare[SignInTestRequest, SignInTestResponse](Route{Path: "/v1/sign-in/test", Replay: ReplayIAM})

// SignInTestRequest is the body of POST /v1/sign-in/test. It may have a password, so ask over loopback or TLS.
type SignInTestRequest struct {
	Name     string `json:"name"`               // the name with which the person signs in
	Password string `json:"password,omitempty"` // their password in LDAP. Without it, that step is skipped
	Token    string `json:"token,omitempty"`    // their ID token from OpenID. Without it, their last sign-in is described
}

// Validate returns an error if the request is malformed.
func (r SignInTestRequest) Validate() error {
	if r.Name == "" {
		return errors.New("name is required")
	}
	return nil
}

// SignInTestResponse is the response to a SignInTestRequest.
type SignInTestResponse struct {
	Providers []SignInTest `json:"providers"` // a SignInTest for each provider of the gateway
}

// SignInTest has the steps of a sign-in at one provider.
type SignInTest struct {
	Provider string       `json:"provider"` // `ldap`, `openid` or `openid-NAME`
	Steps    []SignInStep `json:"steps"`    // a SignInStep for each step, up to the first that fails
}

// SignInStep is a step of a SignInTest.
type SignInStep struct {
	Name   string   `json:"name"`
	Result string   `json:"result"` // `ok`, `skipped` or `failed`
	Lines  []string `json:"lines"`  // what the step has found, or why it has failed
}

// Values of SignInStep.Result.
const (
	StepOK      = "ok"
	StepSkipped = "skipped"
	StepFailed  = "failed"
)

// People describes what needs attention about those who sign in through LDAP or OpenID.
type People struct {
	// Problems has the reasons why a provider cannot be asked, or why its answers have changed nothing. Each begins with its name.
	Problems []string `json:"problems,omitempty"`
	// Lapsing has a LapsingPerson for each person whose keys are in use and lapse within a week.
	Lapsing []LapsingPerson `json:"lapsing,omitempty"`
}

// LapsingPerson is somebody who must sign in to keep their keys working.
type LapsingPerson struct {
	User   string    `json:"user"`
	Email  string    `json:"email,omitempty"`
	Lapses time.Time `json:"lapses"`
}
