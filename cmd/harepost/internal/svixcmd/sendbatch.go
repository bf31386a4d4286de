package svixcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/batchfile"
	"github.com/harepost/harepost/cmd/harepost/internal/batchsend"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// sendFile sends the messages of --batch.
func (c *messagesSendCmd) sendFile(sh *terminal.Shell, api *remote.Session) error {
	route := svixRoute("/msg/batch")
	if c.App != "" {
		route = c.app().appRoute().Sub("/msg/batch")
	}
	return batchsend.File(sh, api.Flags, messageBatches{api.API, route.Path}, c.Batch)
}

// messageBatches is the batchsend.API of messages.
type messageBatches struct {
	api  remote.API
	path string
}

func (messageBatches) Noun() string { return "messages" }

// Submit leaves out the invalid messages, for which the server refuses a whole request, and sends the others.
func (b messageBatches) Submit(ctx context.Context, messages []batchfile.Send) ([]batchsend.Result, error) {
	results := make([]batchsend.Result, len(messages))
	for i, m := range messages {
		if m.Syntax != nil {
			results[i] = b.Refusal(&client.Error{Status: http.StatusBadRequest, Message: "invalid JSON"})
		} else if !utf8.Valid(m.Text) {
			results[i] = b.Refusal(&client.Error{Status: http.StatusBadRequest, Message: "invalid UTF-8", Detail: "save the file as UTF-8"})
		}
	}
	for {
		body, sent := joinMessages(messages, results)
		if len(sent) == 0 {
			return results, nil
		}
		var response struct{ Results []client.MessageResult }
		_, err := b.api.Do(ctx, http.MethodPost, b.path, body, &response)
		if err == nil && len(response.Results) != len(sent) {
			return nil, fmt.Errorf("%d results for %d messages", len(response.Results), len(sent))
		}
		for n, r := range response.Results {
			results[sent[n]] = batchsend.Result{ID: r.ID, Duplicate: r.Duplicate, Err: r.Err, JSON: r}
		}
		if err == nil {
			return results, nil
		}
		reasons, err := reasonsOf(err, len(sent))
		if err != nil {
			return nil, err
		}
		for n, reason := range reasons {
			results[sent[n]] = b.Refusal(reason)
		}
	}
}

// joinMessages returns a request with the messages that are not refused, and their indexes.
func joinMessages(messages []batchfile.Send, results []batchsend.Result) (body json.RawMessage, sent []int) {
	body = []byte(`{"messages":[`)
	for i, m := range messages {
		if results[i].Err != nil {
			continue
		}
		if len(sent) > 0 {
			body = append(body, ',')
		}
		body, sent = append(body, m.Text...), append(sent, i)
	}
	return append(body, "]}"...), sent
}

// reasonsOf returns the messages for which a request with count of them was refused, by their index. After
// a temporary refusal those are all. If err is not about messages, or leaves them in doubt, it is returned.
func reasonsOf(err error, count int) (map[int]*client.Error, error) {
	e, ok := errors.AsType[*client.Error](err)
	if !ok {
		return nil, err
	}
	var refusal struct {
		Code   string
		Detail json.RawMessage
	}
	_ = json.Unmarshal(e.Body, &refusal) // a proxy's page has neither
	reasons := map[int]*client.Error{}
	switch {
	case e.Status == http.StatusUnprocessableEntity:
		reasons = violationsOf(refusal.Detail, count)
	case refusal.Code == "limit_reached": // more than a minute of the rate limit
		return nil, fmt.Errorf("%w: %w", client.ErrTooLarge, err)
	case refusal.Code == "rate_limited", refusal.Code == "storage_full", strings.HasPrefix(string(refusal.Detail), `"overloaded`):
		for i := range count {
			reasons[i] = e
		}
	}
	if len(reasons) == 0 {
		return nil, err
	}
	return reasons, nil
}

// violationsOf groups the details of a 422 by the index of their message.
func violationsOf(detail json.RawMessage, count int) map[int]*client.Error {
	var violations []struct {
		Loc []string // body, messages, the index in brackets, and the field's path
		Msg string
	}
	_ = json.Unmarshal(detail, &violations) // the caller reports a 422 without any
	reasons := map[int]*client.Error{}
	for _, v := range violations {
		var i int
		if _, err := fmt.Sscanf(strings.Join(v.Loc, " "), "body messages [%d]", &i); err != nil || i < 0 || i >= count {
			continue
		}
		text := describeViolation(strings.Join(v.Loc[3:], "."), v.Msg)
		if reasons[i] == nil {
			reasons[i] = &client.Error{Status: http.StatusUnprocessableEntity, Message: "invalid message", Detail: text}
		} else {
			reasons[i].Detail += "; " + text
		}
	}
	return reasons
}

// placeInRequest matches the beginning of a field's path in the server's advice.
var placeInRequest = regexp.MustCompile(`messages\[\d+\]\.`)

// describeViolation words the rule that a field breaks in the terms of the file and the command.
func describeViolation(field, rule string) string {
	switch isUnknown := strings.HasPrefix(rule, "is not a known field"); {
	case field == "app" && isUnknown:
		return "app cannot be combined with the argument <app>: leave out that argument"
	case field == "app" && rule == "is required":
		return "app is required, unless the command has the argument <app>"
	case field == "messages" && isUnknown:
		return "the file must have the messages themselves, without {\"messages\": ...} around them"
	}
	return cmp.Or(field, "it") + " " + placeInRequest.ReplaceAllLiteralString(rule, "")
}

func (messageBatches) Refusal(e *client.Error) batchsend.Result {
	fields := map[string]any{"status": e.Status, "detail": cmp.Or(e.Detail, e.Message)}
	if e.RetryAfter > 0 {
		fields["retryAfter"] = int64(e.RetryAfter / time.Second)
	}
	return batchsend.Result{Err: e, JSON: fields}
}
