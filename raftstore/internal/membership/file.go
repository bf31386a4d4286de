package membership

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/internal/osfile"
)

// ClusterDir is the subdirectory of a data directory that holds the cluster's files.
const ClusterDir = "cluster"

// A checkedFile is the format of the small files in DIR/cluster: JSON with a version and a
// checksum.
//
//	{"version": 1, "crc32c": "1a2b3c4d", "content": {...}}
//
// The checksum covers content without white space. The files are replaced atomically.
type checkedFile struct {
	Version int             `json:"version"`
	CRC32C  string          `json:"crc32c"`
	Content json.RawMessage `json:"content"`
}

// maxCheckedFileBytes bounds the size of a checkedFile.
const maxCheckedFileBytes = 4 << 20

var (
	// ErrDamaged means that a file in the cluster directory is corrupt.
	ErrDamaged = errors.New("raftstore: the file is damaged")
	// ErrFuture means that a newer version of the program wrote the file.
	ErrFuture = errors.New("raftstore: a newer harepost wrote the file")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func contentSum(content []byte) (string, error) {
	var compact bytes.Buffer
	if err := json.Compact(&compact, content); err != nil {
		return "", err
	}
	return fmt.Sprintf("%08x", crc32.Checksum(compact.Bytes(), castagnoli)), nil
}

// readChecked decodes a file into content. ok is false if the file does not exist.
func readChecked(fs vfs.FS, path string, version int, content any) (ok bool, err error) {
	f, err := fs.Open(path)
	if oserror.IsNotExist(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("raftstore: open %s: %w", path, err)
	}
	text, err := io.ReadAll(io.LimitReader(f, maxCheckedFileBytes+1))
	if err = errors.Join(err, f.Close()); err != nil {
		return false, fmt.Errorf("raftstore: read %s: %w", path, err)
	}
	if len(text) > maxCheckedFileBytes {
		return false, fmt.Errorf("%w: %s is larger than %d bytes", ErrDamaged, path, maxCheckedFileBytes)
	}
	var s checkedFile
	if err := json.Unmarshal(text, &s); err != nil {
		return false, fmt.Errorf("%w: %s: %w", ErrDamaged, path, err)
	}
	if s.Version > version {
		return false, fmt.Errorf("%w: %s has version %d, this program supports up to %d: run the later version", ErrFuture, path, s.Version, version)
	}
	sum, err := contentSum(s.Content)
	if err == nil && (sum != s.CRC32C || s.Version < 1) {
		err = fmt.Errorf("its checksum is %s, but the stored checksum is %q", sum, s.CRC32C)
	}
	if err == nil {
		err = json.Unmarshal(s.Content, content)
	}
	if err != nil {
		return false, fmt.Errorf("%w: %s: %w", ErrDamaged, path, err)
	}
	return true, nil
}

// writeChecked durably replaces a file with content. Callers must serialize writes to a path.
func writeChecked(fs vfs.FS, path string, version int, content any) error {
	raw, err := json.Marshal(content)
	if err != nil {
		return fmt.Errorf("raftstore: write %s: %w", path, err)
	}
	sum, err := contentSum(raw)
	if err != nil {
		return fmt.Errorf("raftstore: write %s: %w", path, err)
	}
	text, err := json.MarshalIndent(checkedFile{Version: version, CRC32C: sum, Content: raw}, "", "  ")
	if err != nil {
		return fmt.Errorf("raftstore: write %s: %w", path, err)
	}
	if err := replaceFile(fs, path, append(text, '\n')); err != nil {
		return fmt.Errorf("raftstore: write %s: %w", path, err)
	}
	return nil
}

func replaceFile(fs vfs.FS, path string, text []byte) error {
	unfinished := path + ".tmp"
	f, err := fs.Create(unfinished, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := fs.Rename(unfinished, path); err != nil {
		return err
	}
	return osfile.SyncDir(fs, fs.PathDir(path))
}
