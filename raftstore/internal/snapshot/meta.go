package snapshot

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/hashicorp/raft"
)

// A SnapshotMeta describes a snapshot.
type SnapshotMeta struct {
	raft.SnapshotMeta // only Open sets Size

	// Applied is the index that the durable state must have reached; a lower index means data loss.
	// For a received snapshot it may exceed Index, and the end of the log until that catches up.
	// The entries in between are committed.
	Applied uint64

	Received bool      // from another node
	Bytes    int64     // size of the received stream
	Created  time.Time // when it was taken or received, by this node's clock
}

// snapshotFormat is the version of a snapshot's directory, including meta.json.
const snapshotFormat = 1

// snapshotFile is the format of meta.json. The checksum covers Snapshot without white space, so
// reformatting the file is harmless.
type snapshotFile struct {
	Format   int             `json:"format"`
	Snapshot json.RawMessage `json:"snapshot"`
	CRC32C   string          `json:"crc32c"`
}

type snapshotRow struct {
	ID                 string      `json:"id"`
	Index              uint64      `json:"index"`
	Term               uint64      `json:"term"`
	Configuration      []serverRow `json:"configuration"`
	ConfigurationIndex uint64      `json:"configuration_index"`
	Applied            uint64      `json:"applied"`
	Received           bool        `json:"received"`
	Bytes              int64       `json:"bytes_received,omitempty"`
	Created            time.Time   `json:"created_at"`
}

type serverRow struct {
	ID       string `json:"id"`
	Address  string `json:"address"`
	Suffrage string `json:"suffrage"` // as raft spells it
}

var snapshotSums = crc32.MakeTable(crc32.Castagnoli)

func sumOf(compact []byte) string { return fmt.Sprintf("%08x", crc32.Checksum(compact, snapshotSums)) }

func (m *SnapshotMeta) encode() ([]byte, error) {
	row := snapshotRow{
		ID: m.ID, Index: m.Index, Term: m.Term, ConfigurationIndex: m.ConfigurationIndex,
		Applied: m.Applied, Received: m.Received, Bytes: m.Bytes, Created: m.Created.UTC(),
	}
	for _, s := range m.Configuration.Servers {
		row.Configuration = append(row.Configuration, serverRow{string(s.ID), string(s.Address), s.Suffrage.String()})
	}
	compact, err := json.Marshal(&row)
	if err != nil {
		return nil, err
	}
	b, err := json.MarshalIndent(&snapshotFile{snapshotFormat, compact, sumOf(compact)}, "", "  ")
	return append(b, '\n'), err
}

// Errors of decoding meta.json. Callers prefix them with the file's name.
var (
	errFutureSnapshot  = errors.New("it was written by a later version of harepost: start that version, or a newer one")
	errDamagedSnapshot = errors.New("it is damaged")
)

func decodeSnapshotMeta(b []byte) (SnapshotMeta, error) {
	var file snapshotFile
	if err := json.Unmarshal(b, &file); err != nil {
		return SnapshotMeta{}, fmt.Errorf("%w: %w", errDamagedSnapshot, err)
	}
	if file.Format > snapshotFormat {
		return SnapshotMeta{}, fmt.Errorf("format %d, this program reads up to %d: %w", file.Format, snapshotFormat, errFutureSnapshot)
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, file.Snapshot); err != nil {
		return SnapshotMeta{}, fmt.Errorf("%w: %w", errDamagedSnapshot, err)
	}
	if sum := sumOf(compact.Bytes()); file.Format < 1 || sum != file.CRC32C {
		return SnapshotMeta{}, fmt.Errorf("%w: format %d, checksum %s, not %s", errDamagedSnapshot, file.Format, sum, file.CRC32C)
	}
	var row snapshotRow
	if err := json.Unmarshal(file.Snapshot, &row); err != nil {
		return SnapshotMeta{}, fmt.Errorf("%w: %w", errDamagedSnapshot, err)
	}
	m := SnapshotMeta{
		SnapshotMeta: raft.SnapshotMeta{
			Version: raft.SnapshotVersionMax, ID: row.ID, Index: row.Index, Term: row.Term, ConfigurationIndex: row.ConfigurationIndex,
		},
		Applied: row.Applied, Received: row.Received, Bytes: row.Bytes, Created: row.Created,
	}
	for _, s := range row.Configuration {
		suffrage, ok := suffrages[s.Suffrage]
		if !ok {
			return SnapshotMeta{}, fmt.Errorf("%w: server %s is a %q", errDamagedSnapshot, s.ID, s.Suffrage)
		}
		m.Configuration.Servers = append(m.Configuration.Servers,
			raft.Server{ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.Address), Suffrage: suffrage})
	}
	return m, nil
}

var suffrages = map[string]raft.ServerSuffrage{
	raft.Voter.String(): raft.Voter, raft.Nonvoter.String(): raft.Nonvoter, raft.Staging.String(): raft.Staging,
}

// A snapshotID names a snapshot and its directory: INDEX-TERM-NUMBER. The number distinguishes
// snapshots at the same position.
type snapshotID struct{ index, term, number uint64 }

func (i snapshotID) String() string { return fmt.Sprintf("%d-%d-%d", i.index, i.term, i.number) }

func parseSnapshotID(name string) (i snapshotID, ok bool) {
	n, err := fmt.Sscanf(name, "%d-%d-%d", &i.index, &i.term, &i.number)
	return i, err == nil && n == 3 && i.String() == name
}

// compare orders snapshots from oldest to newest. The term comes first because after a quorum
// recovery the log with the higher last term wins, even if it is shorter.
func (i snapshotID) compare(j snapshotID) int {
	return cmp.Or(cmp.Compare(i.term, j.term), cmp.Compare(i.index, j.index), cmp.Compare(i.number, j.number))
}
