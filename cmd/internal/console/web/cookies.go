package web

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"
)

const (
	sessionCookie = "session"
	noticeCookie  = "notice"
	// Browsers drop a cookie above 4 KiB. Two pieces fit the longest session token.
	cookiePieces, pieceLength = 2, 3900
)

// cookies seals values with keys that serve no other purpose, so a cookie is valid only at the console.
type cookies struct{ masterKey [32]byte }

// sealedValue is the plaintext of a cookie.
type sealedValue struct {
	Expires time.Time       `json:"expires"`
	Value   json.RawMessage `json:"value"`
}

func (c cookies) derive(salt, label string) []byte {
	return must(hkdf.Key(sha256.New, c.masterKey[:], []byte(salt), "catena console 1 "+label, 32))
}

// cipher returns a cipher for one value. Anybody can have values sealed, so one key would wear out its random nonces.
func (c cookies) cipher(name, salt string) cipher.AEAD {
	return must(cipher.NewGCMWithRandomNonce(must(aes.NewCipher(c.derive(salt, "cookie "+name)))))
}

// pieceName differs between clusters, because the consoles on all ports of a host share their cookies.
func (c cookies) pieceName(name string, piece int) string {
	return fmt.Sprintf("catena-%x-%s-%d", c.derive("", "name")[:4], name, piece)
}

func (c cookies) seal(name string, v any, expires time.Time) string {
	salt, plaintext := rand.Text(), must(json.Marshal(sealedValue{expires, must(json.Marshal(v))}))
	return salt + "." + base64.RawURLEncoding.EncodeToString(c.cipher(name, salt).Seal(nil, nil, plaintext, nil))
}

// open sets v, and reports whether text was sealed with this name and has not expired.
func (c cookies) open(name, text string, v any) bool {
	salt, text, _ := strings.Cut(text, ".")
	ciphertext, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return false
	}
	plaintext, err := c.cipher(name, salt).Open(nil, nil, ciphertext, nil)
	var sealed sealedValue
	return err == nil && json.Unmarshal(plaintext, &sealed) == nil && time.Now().Before(sealed.Expires) && json.Unmarshal(sealed.Value, v) == nil
}

// Seal returns a text from which only Unseal can recover v, on any gateway, until it expires. The purpose must not be the name of a cookie.
func (r *Request) Seal(purpose string, v any, expires time.Time) string {
	return r.console.cookies.seal(purpose, v, expires)
}

// Unseal sets v, and reports whether text is a valid result of Seal for the purpose.
func (r *Request) Unseal(purpose, text string, v any) bool {
	return r.console.cookies.open(purpose, text, v)
}

// SetSealed stores a value in the browser, which can neither read nor change it.
func (r *Request) SetSealed(name string, v any, ttl time.Duration) {
	r.setCookie(name, r.console.cookies.seal(name, v, time.Now().Add(ttl)), ttl)
}

// TakeSealed reads and removes what SetSealed has stored. It reports whether there was a valid value.
func (r *Request) TakeSealed(name string, v any) bool {
	r.setCookie(name, "", 0)
	return r.readSealed(name, v)
}

func (r *Request) hasCookie(name string) bool {
	return len(r.CookiesNamed(r.console.cookies.pieceName(name, 0))) > 0
}

func (r *Request) readSealed(name string, v any) bool {
	text := ""
	for i := range cookiePieces {
		if c, err := r.Cookie(r.console.cookies.pieceName(name, i)); err == nil {
			text += c.Value
		}
	}
	return r.console.cookies.open(name, text, v)
}

// setCookie removes the cookie if text is empty. It sets no path, so the browser uses the console's folder.
func (r *Request) setCookie(name, text string, ttl time.Duration) {
	for i := range cookiePieces {
		c := &http.Cookie{
			Name: r.console.cookies.pieceName(name, i), Value: text[:min(len(text), pieceLength)], MaxAge: int(ttl.Seconds()),
			HttpOnly: true, SameSite: http.SameSiteLaxMode, Secure: r.usesTLS(),
		}
		text = text[len(c.Value):]
		if c.Value == "" {
			if _, err := r.Cookie(c.Name); err != nil {
				continue
			}
			c.MaxAge = -1
		}
		http.SetCookie(r.W, c)
	}
}

// usesTLS reports whether the browser uses TLS. It also believes a proxy that is not trusted, because that only restricts a cookie.
func (r *Request) usesTLS() bool {
	return r.Client.TLS || r.Header.Get("X-Forwarded-Proto") == "https" || strings.HasPrefix(r.Header.Get("Origin"), "https:")
}
