package load

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
)

// A Receipt identifies an accepted send on the server.
type Receipt struct {
	Sequence uint32
	Key      int    // index of the API key
	ID       string // of the delivery, or of the message
	App      string // uid of the message's application; empty for a send
	Endpoint int    // index of the application's endpoint
}

// receiptFormat is a line of the file of [Options.Receipts].
const receiptFormat = "%d %d %q %q %d\n"

// A receiptLog appends receipts to a file, since a long load has too many to keep in memory.
type receiptLog struct {
	file *os.File

	mu     sync.Mutex // guards writer
	writer *bufio.Writer
}

func openReceiptLog(path string) (*receiptLog, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("bench: record the ids of the sends: %w", err)
	}
	return &receiptLog{file: file, writer: bufio.NewWriterSize(file, 64<<10)}, nil
}

func (l *receiptLog) add(r Receipt) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fmt.Fprintf(l.writer, receiptFormat, r.Sequence, r.Key, r.ID, r.App, r.Endpoint) // close returns the error
}

func (l *receiptLog) close() error { return errors.Join(l.writer.Flush(), l.file.Close()) }

// idOf returns the id in the response to an accepted send or message, or "" if it has none.
func idOf(response []byte) string {
	var ids struct {
		QueueID string `json:"queue_id"`
		ID      string `json:"id"`
	}
	_ = json.Unmarshal(response, &ids) // a lookup reports the missing id
	return cmp.Or(ids.QueueID, ids.ID)
}

// ReadReceipts returns the receipts in the file of [Options.Receipts] for which want reports true.
func ReadReceipts(path string, want func(sequence uint32) bool) (receipts []Receipt, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	lines := bufio.NewScanner(file)
	for lines.Scan() {
		number, _, _ := strings.Cut(lines.Text(), " ")
		if sequence, err := strconv.ParseUint(number, 10, 32); err == nil && !want(uint32(sequence)) {
			continue // scanning every line in full would take seconds
		}
		var r Receipt
		if _, err := fmt.Sscanf(lines.Text(), receiptFormat, &r.Sequence, &r.Key, &r.ID, &r.App, &r.Endpoint); err != nil {
			return nil, fmt.Errorf("read %s: %w", path, err)
		}
		receipts = append(receipts, r)
	}
	return receipts, lines.Err()
}
