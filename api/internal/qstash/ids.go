package qstash

import (
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/engine"
)

// appendMessageID appends a delivery's id with "msg_" in place of "hr_".
func appendMessageID(b []byte, id engine.DeliveryID) []byte {
	var buf [32]byte
	return append(append(b, "msg_"...), id.Append(buf[:0])[len("hr_"):]...)
}

// messageID returns the id of a delivery as a message.
func messageID(id engine.DeliveryID) string {
	var buf [32]byte
	return string(appendMessageID(buf[:0], id))
}

// checkName validates the name of a URL group or another object. They all have the rule of a queue's.
func checkName(field, name string) error { return sendreq.CheckQueueName(field, name) }
