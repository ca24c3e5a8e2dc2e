package password

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestWeakPasswords(t *testing.T) {
	for _, weak := range strings.Fields(`password P@ssw0rd! Password123! 12345678 87654321 qwertyuiop 1q2w3e4r5t 1qaz2wsx aaaaaaaaaaaa abababab
		xk9xk9xk9xk9 minioadmin minio123 Summer2026! iloveyou1 changeme admin@123 24121985 ääääääää Kowalczyk kowalczyk99 K0walczyk2027!`) {
		assert.True(t, IsWeak(weak, "kowalczyk"), weak)
	}
	for _, good := range []string{"tR7#kq2v", "her own password", "plum kettle orbit", "Kowalczyk rides a tram", "грушачайник", "wJalrXUtnFEMI/K7MDENG"} {
		assert.False(t, IsWeak(good, "kowalczyk"), good)
	}
}

func FuzzANameIsAWeakPassword(f *testing.F) {
	f.Add("İstanbul\xff")
	f.Fuzz(func(t *testing.T, name string) {
		if isWeak := IsWeak(name, name); len(strings.Fields(name)) == 1 && strings.TrimSpace(name) == name {
			assert.True(t, isWeak)
		}
	})
}
