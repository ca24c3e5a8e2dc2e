package edge

import (
	"context"
	"errors"

	"catena/s3api/guess"
	"catena/s3api/sigv4"
)

// A short secret can be guessed. So after a few wrong signatures with its key, all requests of that network with that key wait for
// their turns, whether they are right or wrong. The owner may share the network, so a connection that has proven the key does not wait.

var errPaced = errors.New("edge: request was waiting because of wrong signatures with its key")

// verifier returns a Verifier that notes the request's key in ex.keys.
func (ex *exchange) verifier() *sigv4.Verifier { return ex.srv.verifier.WithStore(&ex.keys) }

// VerifyToken calls verify, which checks a bearer token against the secret of a key. It then waits as for a signature with that key,
// and returns the error of verify or of the wait. It must be called in the goroutine of Config.Authorize or of the handler.
func (r *Request) VerifyToken(verify func(sigv4.CredentialStore) error) error {
	return r.ex.paceGuess(verify(&r.ex.keys))
}

// paceGuess returns the result of a verification once the client may know it. The request has no slot while it waits.
func (ex *exchange) paceGuess(result error) error {
	if wait := ex.admitGuess(result); wait != nil {
		ex.waitedEarly = true
		var interrupted error
		if err := ex.waitWithoutSlot(ex.ctx, func(ctx context.Context) { interrupted = wait(ctx) }); err != nil {
			return err
		}
		if interrupted != nil {
			return slowDown().WithCause(errPaced)
		}
	}
	if result == nil && ex.keys.Key != "" {
		ex.c.proven = ex.guessSource()
	}
	return result
}

// admitGuess is guess.Pacer.Admit for the result of a verification. Each error counts as a wrong guess.
func (ex *exchange) admitGuess(result error) (wait func(context.Context) error) {
	_, isConsole := ex.c.raw.(*localConn) // it limits its own sign-ins
	if ex.keys.Key == "" || isConsole {
		return nil
	}
	if result != nil {
		ex.c.proven = guess.Source{} // a proxy may pass on the requests of a stranger over the owner's connection
	}
	from := ex.guessSource()
	if from == ex.c.proven {
		return nil
	}
	return ex.srv.guesses.Admit(from, result != nil)
}

func (ex *exchange) guessSource() guess.Source { return guess.SourceOf(ex.peer.ip, ex.keys.Key) }
