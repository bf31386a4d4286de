package flagvalue

import "errors"

// ReadJWTSecret returns the secret from --svix-jwt-secret or --svix-jwt-secret-file, or "" if
// neither is set. The flag's value is not trimmed, because existing tokens depend on its bytes.
func ReadJWTSecret(value, file string) (string, error) {
	switch {
	case file == "":
		return value, nil
	case value != "":
		return "", errors.New("--svix-jwt-secret and --svix-jwt-secret-file cannot be used together")
	}
	return ReadToken("--svix-jwt-secret-file", file)
}
