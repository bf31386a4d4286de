package callbackbody

import (
	"cmp"
	"encoding/base64"
	"net/http"
	"strconv"
	"strings"
)

// noResponse is the status of an attempt without a response. Applications take 0 for a success.
const noResponse = -1

// qstashJSON is the body that QStash's users expect. The fields from Error on are Harepost's.
type qstashJSON struct {
	Status       int         `json:"status"` // or noResponse
	Header       http.Header `json:"header"`
	Body         string      `json:"body"`
	Retried      int         `json:"retried"`
	MaxRetries   int         `json:"maxRetries"`
	MessageID    string      `json:"sourceMessageId"`
	DLQID        string      `json:"dlqId,omitzero"`
	Group        string      `json:"topicName,omitzero"`
	Endpoint     string      `json:"endpointName,omitzero"`
	URL          string      `json:"url"`
	Method       string      `json:"method"`
	SourceHeader http.Header `json:"sourceHeader"`
	SourceBody   string      `json:"sourceBody"`
	NotBefore    int64       `json:"notBefore"`
	CreatedAt    int64       `json:"createdAt"`
	ScheduleID   string      `json:"scheduleId,omitzero"`
	CallerIP     string      `json:"callerIP,omitzero"`

	Error                 string `json:"error,omitzero"`
	HeaderTruncated       bool   `json:"headerTruncated,omitzero"`
	BodyTruncated         bool   `json:"bodyTruncated,omitzero"`
	SourceHeaderTruncated bool   `json:"sourceHeaderTruncated,omitzero"`
	SourceBodyTruncated   bool   `json:"sourceBodyTruncated,omitzero"`
	Withheld              string `json:"withheld,omitzero"`
}

func (r *Report) qstashForm(failure bool) qstashJSON {
	s, req, res := r.Source, &r.Request, &r.Response
	v := qstashJSON{
		Status: cmp.Or(r.Attempt.HTTPStatus, noResponse), Header: res.header(), Body: base64.StdEncoding.EncodeToString(res.Body),
		Retried: r.Retried, MaxRetries: s.Policy.MaxAttempts - 1, MessageID: "msg_" + strings.TrimPrefix(s.ID.String(), "hr_"),
		Group: s.QStash.Group, Endpoint: s.QStash.Endpoint, URL: s.Target.URL, Method: s.Method,
		SourceHeader: req.header(), SourceBody: base64.StdEncoding.EncodeToString(req.Body),
		NotBefore: s.NotBefore, CreatedAt: s.ID.UnixMilli(), ScheduleID: s.ScheduleID, CallerIP: s.QStash.CallerIP,
		Error: r.errorText(), HeaderTruncated: res.HeaderTruncated, BodyTruncated: res.BodyTruncated,
		SourceHeaderTruncated: req.HeaderTruncated, SourceBodyTruncated: req.BodyTruncated,
	}
	if v.Withheld = r.withheld(); v.Withheld != "" {
		v.HeaderTruncated, v.BodyTruncated = true, true
	}
	if failure {
		v.DLQID = v.MessageID + "-" + strconv.Itoa(r.Attempt.Number)
	}
	return v
}
