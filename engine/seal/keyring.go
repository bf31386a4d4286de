package seal

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"

	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/textfile"
)

const (
	keyBytes = 32

	// maxKeys bounds a key file: one key is active, the others are for data
	// keys that have not been rewrapped yet.
	maxKeys     = 16
	maxKeyID    = 64
	maxKeyFile  = 64 << 10
	wrapVersion = 1
	wrapPurpose = "harepost data key"
	boxOverhead = 12 + 16 // nonce and tag
	worldAccess = 0o006   // read or write, for every user
)

var (
	// ErrUnknownKey means that the master key of a wrapped data key is not in the key file.
	ErrUnknownKey = errors.New("the key file does not have the master key")

	// ErrOpen means that decryption failed. The data was damaged or swapped, or was sealed with a
	// different key of the same name.
	ErrOpen = errors.New("decryption failed")
)

// A Keyring holds the master keys of a key file. It is immutable.
type Keyring struct {
	active string
	keys   map[string]cipher.AEAD
}

// OpenKeyring reads a key file, which only its owner and its group may have access to.
// Kubernetes (fsGroup) and systemd (credentials) provide secrets with mode 0440.
func OpenKeyring(path string) (*Keyring, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("seal: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("seal: %w", err)
	}
	if info.IsDir() {
		return nil, fmt.Errorf("seal: %s is a directory, not a file of keys", path)
	}
	// Windows has access lists instead of modes, and reports every file as readable by all.
	if runtime.GOOS != "windows" && info.Mode().Perm()&worldAccess != 0 {
		return nil, fmt.Errorf("seal: %s is open to every user of this machine (mode %04o): chmod 600 %s, or 640 for its group",
			path, info.Mode().Perm(), phrase.Word(path))
	}
	text, err := io.ReadAll(io.LimitReader(f, maxKeyFile+1))
	if err != nil {
		return nil, fmt.Errorf("seal: read %s: %w", path, err)
	}
	k, err := ParseKeyring(text)
	if err != nil {
		return nil, fmt.Errorf("seal: %s: %w", path, err)
	}
	return k, nil
}

// ParseKeyring parses a key file, which has a line "id:key" for each master key, the active key
// first. The id consists of letters, digits, '-', '_' and '.'; the key is base64 of 32 bytes. Empty
// lines and lines that begin with # are skipped. Errors give the line number, never the key.
func ParseKeyring(text []byte) (*Keyring, error) {
	if len(text) > maxKeyFile {
		return nil, fmt.Errorf("the file is longer than %d bytes", maxKeyFile)
	}
	text, err := textfile.UTF8(text)
	if err != nil {
		return nil, fmt.Errorf("the file %w", err)
	}
	k := &Keyring{keys: make(map[string]cipher.AEAD)}
	number := 0
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	for line := range bytes.Lines(bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))) {
		number++
		s := strings.TrimSpace(string(line))
		if s == "" || s[0] == '#' {
			continue
		}
		if err := k.add(s); err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
	}
	if k.active == "" {
		return nil, errors.New("the file has no key: generate one with `harepost encryption-key`")
	}
	return k, nil
}

func (k *Keyring) add(line string) error {
	id, encoded, ok := strings.Cut(line, ":")
	id, encoded = strings.TrimSpace(id), strings.TrimSpace(encoded)
	if !ok || !validKeyID(id) {
		return errors.New("expected an id, a colon and base64 of 32 bytes")
	}
	key, err := base64.StdEncoding.Strict().DecodeString(encoded)
	if err != nil || len(key) != keyBytes {
		return fmt.Errorf("key %s is not base64 of %d bytes", id, keyBytes)
	}
	if k.keys[id] != nil {
		return fmt.Errorf("key %s appears twice: give the new key a different id (harepost encryption-key --id NAME) and keep the old key's id", id)
	}
	if len(k.keys) == maxKeys {
		return fmt.Errorf("there are more than %d keys", maxKeys)
	}
	if k.keys[id], err = newAEAD(key); err != nil {
		return err
	}
	if k.active == "" {
		k.active = id
	}
	return nil
}

func validKeyID(id string) bool {
	for _, c := range []byte(id) {
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '-', c == '_', c == '.':
		default:
			return false
		}
	}
	return id != "" && len(id) <= maxKeyID
}

func newAEAD(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("seal: %w", err)
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return nil, fmt.Errorf("seal: %w", err)
	}
	return aead, nil
}

// NewKeyLine generates a master key and returns its line for a key file. random must be
// cryptographically secure.
func NewKeyLine(random io.Reader, id string) (string, error) {
	if !validKeyID(id) {
		return "", fmt.Errorf("seal: a key's id must have 1 to %d letters, digits, '-', '_' or '.'", maxKeyID)
	}
	var key [keyBytes]byte
	if _, err := io.ReadFull(random, key[:]); err != nil {
		return "", fmt.Errorf("seal: generate a key: %w", err)
	}
	return id + ":" + base64.StdEncoding.EncodeToString(key[:]), nil
}

// Active returns the id of the master key that wraps new data keys.
func (k *Keyring) Active() string { return k.active }

// NewDataKey generates a data key for an account and returns it wrapped.
func (k *Keyring) NewDataKey(random io.Reader, owner uint64) ([]byte, error) {
	var key [keyBytes]byte
	if _, err := io.ReadFull(random, key[:]); err != nil {
		return nil, fmt.Errorf("seal: generate a data key: %w", err)
	}
	return k.wrap(owner, key[:]), nil
}

// wrap encrypts a data key with the active master key:
//
//	version   byte, 1
//	length    byte, the length of id
//	id        the master key's id
//	sealed    nonce, key and tag: 60 bytes
func (k *Keyring) wrap(owner uint64, key []byte) []byte {
	b := append([]byte{wrapVersion, byte(len(k.active))}, k.active...)
	return k.keys[k.active].Seal(b, nil, key, wrapContext(owner))
}

func wrapContext(owner uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte(wrapPurpose), owner)
}

// Unwrap returns the box for an account's wrapped data key, or an error that wraps ErrUnknownKey or
// ErrOpen.
func (k *Keyring) Unwrap(owner uint64, wrapped []byte) (*Box, error) {
	key, _, err := k.unwrap(owner, wrapped)
	if err != nil {
		return nil, err
	}
	return newBox(key)
}

// Rewrap wraps a data key with the active master key. It returns nil if that key already wraps it.
func (k *Keyring) Rewrap(owner uint64, wrapped []byte) ([]byte, error) {
	key, id, err := k.unwrap(owner, wrapped)
	if err != nil || id == k.active {
		return nil, err
	}
	return k.wrap(owner, key), nil
}

func (k *Keyring) unwrap(owner uint64, wrapped []byte) (key []byte, id string, err error) {
	if len(wrapped) < 2 || wrapped[0] != wrapVersion || len(wrapped) < 2+int(wrapped[1]) {
		return nil, "", fmt.Errorf("seal: wrapped key: %w", ErrOpen)
	}
	id = string(wrapped[2 : 2+int(wrapped[1])])
	master := k.keys[id]
	if master == nil {
		return nil, "", fmt.Errorf("seal: %w %q", ErrUnknownKey, id)
	}
	key, err = master.Open(nil, nil, wrapped[2+len(id):], wrapContext(owner))
	if err != nil || len(key) != keyBytes {
		return nil, "", fmt.Errorf("seal: data key under master key %q: %w: the key file has another key of the same name, or the data key is damaged", id, ErrOpen)
	}
	return key, id, nil
}
