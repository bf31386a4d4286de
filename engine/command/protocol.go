package command

import (
	"encoding/binary"

	"github.com/harepost/harepost/engine/internal/protocol"
	"github.com/harepost/harepost/engine/wire"
)

// AppendUseProtocol appends the command that puts a version of the commands into effect. release is
// the first release that reads it. The payload is the version and the release. It never changes, so
// that every later program can name the release that it lacks.
func AppendUseProtocol(dst []byte, version int, release string) []byte {
	return wire.AppendString(binary.AppendUvarint(head(dst, KindUseProtocol), uint64(version)), release)
}

// ReadUseProtocol decodes the payload. The release aliases it. A version that this program does
// not read is an error, because the commands after it are unknown.
func ReadUseProtocol(r *wire.Reader) (version int, release string, err error) {
	version, release = r.Int(1<<16), r.String()
	if err := finish(r); err != nil {
		return 0, "", err
	}
	return version, release, protocol.Stamp{Version: version, Release: release}.Check()
}
