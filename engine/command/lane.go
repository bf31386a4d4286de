package command

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/lane"
)

// AppendPutLane appends the command that replaces a lane's setting. An empty setting removes it.
func AppendPutLane(dst []byte, s *lane.Setting) []byte {
	return s.Append(head(dst, KindPutLane))
}

// ReadPutLane decodes the payload. The name aliases it.
func ReadPutLane(r *wire.Reader) (s lane.Setting, err error) {
	s.Read(r)
	return s, finish(r)
}

// A UseQuota raises the usage of a setting's quota. It carries the whole count, so that the order of
// concurrent commands does not matter.
type UseQuota struct {
	Account     account.ID
	Destination uint64
	Used        lane.Usage
}

func useQuotaFields(c *codec.Coder, v *UseQuota) {
	codec.ID(c, &v.Account)
	c.Uint64(&v.Destination)
	codec.Nested(c, &v.Used, lane.Usage.Append, lane.ReadUsage)
}

// AppendUseQuota appends the command. It needs protocol.Release0_3, as the quota does.
func AppendUseQuota(dst []byte, c *UseQuota) []byte {
	return encode(dst, KindUseQuota, c, useQuotaFields)
}

// ReadUseQuota decodes the payload.
func ReadUseQuota(r *wire.Reader) (UseQuota, error) { return decode(r, useQuotaFields) }
