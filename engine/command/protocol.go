package command

import (
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// stampFields never changes, so that every later program can name the release that it lacks.
func stampFields(c *codec.Coder, v *protocol.Stamp) {
	c.Count(&v.Version, 1<<16)
	c.String(&v.Release)
}

// AppendUseProtocol appends the command that puts a version of the commands into effect. release is
// the first release that reads it.
func AppendUseProtocol(dst []byte, version int, release string) []byte {
	return encode(dst, KindUseProtocol, &protocol.Stamp{Version: version, Release: release}, stampFields)
}

// ReadUseProtocol decodes the payload. The release aliases it. A version that this program does
// not read is an error, because the commands after it are unknown.
func ReadUseProtocol(r *wire.Reader) (version int, release string, err error) {
	stamp, err := decode(r, stampFields)
	if err != nil {
		return 0, "", err
	}
	return stamp.Version, stamp.Release, stamp.Check()
}
