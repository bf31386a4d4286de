package command

import (
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/wire"
)

// AppendPutLane appends the command that replaces a lane's setting. An empty setting removes it.
// See lane.Setting for the payload.
func AppendPutLane(dst []byte, s *lane.Setting) []byte {
	return s.Append(head(dst, KindPutLane))
}

// ReadPutLane decodes the payload. The name aliases it.
func ReadPutLane(r *wire.Reader) (s lane.Setting, err error) {
	s.Read(r)
	return s, finish(r)
}
