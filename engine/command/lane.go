package command

import (
	"encoding/binary"

	"github.com/harepost/harepost/engine/account"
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

// A UseQuota raises the usage of a setting's quota. It carries the whole count, so that the order of
// concurrent commands does not matter. Payload: Account and Destination, 8 bytes each, then Used.
type UseQuota struct {
	Account     account.ID
	Destination uint64
	Used        lane.Usage
}

// AppendUseQuota appends the command. It needs protocol.Views, as the quota does.
func AppendUseQuota(dst []byte, c *UseQuota) []byte {
	dst = binary.BigEndian.AppendUint64(head(dst, KindUseQuota), uint64(c.Account))
	return c.Used.Append(binary.BigEndian.AppendUint64(dst, c.Destination))
}

// ReadUseQuota decodes the payload.
func ReadUseQuota(r *wire.Reader) (UseQuota, error) {
	c := UseQuota{account.ID(r.Uint64()), r.Uint64(), lane.ReadUsage(r)}
	return c, finish(r)
}
