package native

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"

	"github.com/harepost/harepost/engine"
)

// A cursor marks the start of the next page. It holds the id of the last delivery returned, and a
// checksum that detects truncated or mistyped cursors. The layout before base64url encoding is:
//
//	0  version, 1
//	1  delivery id
//	17 CRC-32C of the bytes before, little endian
//	21
//
// A cursor does not depend on the filter. It is a position among all deliveries of the account.
const (
	cursorVersion = 1
	cursorBytes   = 1 + len(engine.DeliveryID{}) + 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func formatCursor(id engine.DeliveryID) string {
	var raw [cursorBytes]byte
	raw[0] = cursorVersion
	copy(raw[1:], id[:])
	binary.LittleEndian.PutUint32(raw[17:], crc32.Checksum(raw[:17], castagnoli))
	return base64.RawURLEncoding.EncodeToString(raw[:])
}

func parseCursor(s string) (id engine.DeliveryID, ok bool) {
	raw, err := base64.RawURLEncoding.Strict().DecodeString(s)
	if err != nil || len(raw) != cursorBytes || raw[0] != cursorVersion ||
		binary.LittleEndian.Uint32(raw[17:]) != crc32.Checksum(raw[:17], castagnoli) {
		return id, false
	}
	copy(id[:], raw[1:])
	return id, true
}
