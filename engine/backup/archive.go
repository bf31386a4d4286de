// Package backup reads and writes backups, which are tar streams with checksums:
//
//	manifest.json    see Manifest; always first
//	state/...        the files of a Pebble checkpoint
//	wal/...          the files of a log, from the oldest entry that the state needs
//	SHA256SUMS       a line for each file above, as sha256sum prints it; always last
//
// SHA256SUMS is missing from a truncated stream, and does not match if a file was changed, added
// or removed. So `tar xf` and `sha256sum -c` can check a backup without harepost. The sums detect
// accidents, not tampering, since an attacker can recompute them.
//
// A backup is as sensitive as the data directory. With --encryption-key-file it is encrypted in the
// same way. It does not contain the key file.
package backup

import (
	"archive/tar"
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"
)

// Format is the format version that this package writes and reads.
const Format = 1

// The directories in a backup. They have the same names as in the data directory.
const (
	StateDir = "state"
	LogDir   = "wal"
)

const (
	manifestName = "manifest.json"
	sumsName     = "SHA256SUMS"

	maxManifestBytes = 64 << 10
)

// A Manifest describes a backup.
type Manifest struct {
	Format    int       `json:"format"`
	Version   string    `json:"harepost_version,omitempty"`
	CreatedAt time.Time `json:"created_at"`
	// Index is the last log index in the backup. It holds exactly the entries up to that index.
	Index     uint64 `json:"log_index"`
	Encrypted bool   `json:"encrypted"` // the data can be read only with the key file

	// StoreID identifies the data of one server or cluster. It is empty before its first scheduled backup.
	StoreID string `json:"store_id,omitempty"`
}

// bytes returns the encoded manifest.
func (m Manifest) bytes() ([]byte, error) {
	m.Format = Format
	b, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("backup: manifest: %w", err)
	}
	return append(b, '\n'), nil
}

// ErrDamaged means that a backup was truncated or modified. The wrapping error says where.
var ErrDamaged = errors.New("the backup is damaged")

// A Writer writes a backup.
type Writer struct {
	tar  *tar.Writer
	sums bytes.Buffer
	at   time.Time
}

// NewWriter begins a backup on w.
func NewWriter(w io.Writer, m Manifest) (*Writer, error) {
	b, err := m.bytes()
	if err != nil {
		return nil, err
	}
	bw := &Writer{tar: tar.NewWriter(w), at: m.CreatedAt}
	return bw, bw.Add(manifestName, int64(len(b)), bytes.NewReader(b))
}

// Add writes a file of the given size. The name is a slash-separated path.
func (w *Writer) Add(name string, size int64, from io.Reader) error {
	sum := sha256.New()
	if err := w.header(name, size); err != nil {
		return err
	}
	if _, err := io.CopyN(io.MultiWriter(sum, w.tar), from, size); err != nil {
		return fmt.Errorf("backup: %s: %w", name, err)
	}
	fmt.Fprintf(&w.sums, "%x  %s\n", sum.Sum(nil), name)
	return nil
}

func (w *Writer) header(name string, size int64) error {
	err := w.tar.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Size: size, Mode: 0o600, ModTime: w.at, Format: tar.FormatPAX})
	if err != nil {
		return fmt.Errorf("backup: %s: %w", name, err)
	}
	return nil
}

// Close writes the checksums, without which the backup is invalid. It does not close the underlying
// writer.
func (w *Writer) Close() error {
	if err := w.header(sumsName, int64(w.sums.Len())); err != nil {
		return err
	}
	if _, err := w.tar.Write(w.sums.Bytes()); err != nil {
		return fmt.Errorf("backup: %s: %w", sumsName, err)
	}
	if err := w.tar.Close(); err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	return nil
}

// A File is the name and size of a file to back up.
type File struct {
	Name  string
	Bytes int64
}

// Size returns the exact size of a backup with this manifest and these files.
func Size(m Manifest, files []File) (int64, error) {
	b, err := m.bytes()
	if err != nil {
		return 0, err
	}
	var size, sums int64
	add := func(name string, bytes int64) error {
		var n counter
		head := Writer{tar: tar.NewWriter(&n), at: m.CreatedAt} // a reused writer would expect the previous file's content
		if err := head.header(name, bytes); err != nil {
			return err
		}
		size += int64(n) + (bytes+tarBlock-1)/tarBlock*tarBlock
		sums += int64(2*sha256.Size + len("  ") + len(name) + len("\n"))
		return nil
	}
	err = add(manifestName, int64(len(b)))
	for _, f := range files {
		err = errors.Join(err, add(f.Name, f.Bytes))
	}
	if err == nil {
		err = add(sumsName, sums)
	}
	return size + tarEnd, err
}

const (
	tarBlock = 512
	tarEnd   = 2 * tarBlock // two zero blocks end an archive
)

type counter int64

func (c *counter) Write(p []byte) (int, error) {
	*c += counter(len(p))
	return len(p), nil
}

// A Summary is the result of Read.
type Summary struct {
	Manifest Manifest
	Files    int
	Bytes    int64 // total size of the files
	Padding  int64 // trailing zeros, which a Writer does not write
}

// Read reads and verifies a whole backup. If create is not nil, Read calls it for each state and
// log file, copies the file to the returned writer, and closes that. Names are always StateDir or
// LogDir, a slash and a plain file name. The files must not be trusted unless Read succeeds.
//
// A truncated or modified backup yields an error that wraps ErrDamaged.
func Read(r io.Reader, create func(name string) (io.WriteCloser, error)) (Summary, error) {
	buffered := bufio.NewReaderSize(r, 256<<10)
	rd := &reader{tar: tar.NewReader(buffered), create: create, sums: make(map[string]string)}
	if err := rd.run(); err != nil {
		return rd.seen, err
	}
	// Only zero padding may follow the archive.
	rest, err := io.Copy(io.Discard, zeros{buffered})
	rd.seen.Padding = rest
	switch {
	case errors.Is(err, errNotZero):
		return rd.seen, damaged("the backup is complete, but other data follows it after %d bytes of padding: was something appended to it?", rest)
	case err != nil:
		return rd.seen, readError("after the last file", err)
	}
	return rd.seen, nil
}

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrDamaged, fmt.Sprintf(format, args...))
}

// zeros is a reader that fails with errNotZero at the first non-zero byte.
type zeros struct{ r io.Reader }

var errNotZero = errors.New("not zero")

func (z zeros) Read(p []byte) (int, error) {
	n, err := z.r.Read(p)
	if i := slices.IndexFunc(p[:n], func(b byte) bool { return b != 0 }); i >= 0 {
		return i, errNotZero
	}
	return n, err
}

type reader struct {
	tar    *tar.Reader
	create func(string) (io.WriteCloser, error)
	sums   map[string]string // by name, in hex
	seen   Summary
}

func (r *reader) run() error {
	for first := true; ; first = false {
		h, err := r.tar.Next()
		if errors.Is(err, io.EOF) {
			return damaged("%s is missing: the archive was cut off", sumsName)
		}
		if err != nil {
			return readError("between files", err)
		}
		switch {
		case first && h.Name != manifestName:
			return fmt.Errorf("this is not a harepost backup: it begins with %q, not with %s", h.Name, manifestName)
		case first:
			err = r.manifest(h)
		case h.Name == sumsName:
			if err := r.check(h); err != nil {
				return err
			}
			if _, err := r.tar.Next(); !errors.Is(err, io.EOF) {
				return damaged("unexpected data after %s", sumsName)
			}
			return nil
		default:
			err = r.file(h)
		}
		if err != nil {
			return err
		}
	}
}

// readError distinguishes a damaged archive from an error of the underlying reader.
func readError(where string, err error) error {
	if errors.Is(err, tar.ErrHeader) || errors.Is(err, io.ErrUnexpectedEOF) {
		return damaged("%s: %v", where, err)
	}
	return fmt.Errorf("read the backup, %s: %w", where, err)
}

func (r *reader) manifest(h *tar.Header) error {
	b, err := r.readAll(h, maxManifestBytes)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, &r.seen.Manifest); err != nil {
		return damaged("%s: %v", manifestName, err)
	}
	if f := r.seen.Manifest.Format; f != Format {
		return fmt.Errorf("the backup has format %d, this harepost reads %d: use the version that wrote it (%s) or a later one",
			f, Format, r.seen.Manifest.Version)
	}
	sum := sha256.Sum256(b)
	r.sums[h.Name] = hex.EncodeToString(sum[:])
	return nil
}

// readAll reads a small file into memory.
func (r *reader) readAll(h *tar.Header, limit int64) ([]byte, error) {
	if h.Typeflag != tar.TypeReg || h.Size > limit {
		return nil, damaged("%s is not a file of at most %d bytes", h.Name, limit)
	}
	b, err := io.ReadAll(r.tar)
	if err != nil {
		return nil, readError("in "+h.Name, err)
	}
	return b, nil
}

func (r *reader) file(h *tar.Header) error {
	if h.Typeflag != tar.TypeReg || !validName(h.Name) {
		return damaged("unexpected file %q", h.Name)
	}
	if _, twice := r.sums[h.Name]; twice {
		return damaged("duplicate file %q", h.Name)
	}
	sum := sha256.New()
	if err := r.copy(h, sum); err != nil {
		return err
	}
	r.sums[h.Name] = hex.EncodeToString(sum.Sum(nil))
	r.seen.Files++
	r.seen.Bytes += h.Size
	return nil
}

func (r *reader) copy(h *tar.Header, sum io.Writer) (err error) {
	out := &errWriter{w: io.Discard}
	if r.create != nil {
		f, createErr := r.create(h.Name)
		if createErr != nil {
			return createErr
		}
		// Close syncs a restored file, so its error matters.
		defer func() { err = errors.Join(err, f.Close()) }()
		out.w = f
	}
	// Hash first, because some writers modify their argument.
	if _, err := io.Copy(io.MultiWriter(sum, out), r.tar); out.err != nil {
		return out.err
	} else if err != nil {
		return readError("in "+h.Name, err)
	}
	return nil
}

// An errWriter records a write error, to distinguish it from a read error.
type errWriter struct {
	w   io.Writer
	err error
}

func (o *errWriter) Write(p []byte) (int, error) {
	n, err := o.w.Write(p)
	if err != nil {
		o.err = err
	}
	return n, err
}

// validName reports whether name is a plain file in StateDir or LogDir. It prevents path traversal.
func validName(name string) bool {
	dir, file := path.Split(name)
	if dir != StateDir+"/" && dir != LogDir+"/" || file == "" || file[0] == '.' {
		return false
	}
	for i := 0; i < len(file); i++ {
		switch c := file[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '.', c == '-', c == '_':
		default:
			return false
		}
	}
	return len(file) <= 255
}

// The limit of SHA256SUMS grows with the files that were read. A line with the longest valid name is below
// maxSumsLineBytes. The spare lines let check name a missing file.
const maxSumsLineBytes, spareSumsLines = 512, 1 << 17

// check compares SHA256SUMS with the files that were read.
func (r *reader) check(h *tar.Header) error {
	b, err := r.readAll(h, int64(len(r.sums)+spareSumsLines)*maxSumsLineBytes)
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(b)) {
		sum, name, ok := strings.Cut(strings.TrimSuffix(line, "\n"), "  ")
		got, exists := r.sums[name]
		switch {
		case !ok:
			return damaged("%s has a malformed line: %q", sumsName, line)
		case !exists:
			return damaged("%s is missing", name)
		case got != sum:
			return damaged("%s does not match its checksum", name)
		}
		delete(r.sums, name)
	}
	for name := range r.sums {
		return damaged("%s is not listed in %s", name, sumsName)
	}
	return nil
}
