package resource

import (
	"cmp"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/engine"
)

// GetStats handles GET /v1/stats. A call without an account is the operator's, and gets the whole
// server. appendCluster appends the status of the cluster, or null.
func (h *Handlers) GetStats(c *Call, appendCluster func([]byte) []byte) error {
	b := make([]byte, 0, 4096)
	if c.Account == engine.AllAccounts {
		disk, err := h.Engine.DiskUsage()
		if err != nil {
			return err
		}
		b = appendDisk(append(b, `{"scope":"server","disk":`...), &disk)
		b = appendCluster(append(b, `,"cluster":`...))
	} else {
		b = append(b, `{"scope":"account","disk":null,"cluster":null`...)
	}
	stats := h.Engine.Stats(c.Account)
	b = jsonenc.AppendTime(append(b, `,"counted_since":`...), stats.CountedSince)
	b = strconv.AppendInt(append(b, `,"pending":`...), stats.Pending, 10)
	b = appendCounts(append(b, `,"totals":{`...), &stats.Totals)
	b = append(b, `},"bucket_seconds":3600,"buckets":[`...)
	for i := range stats.Hours {
		if i > 0 {
			b = append(b, ',')
		}
		hour := &stats.Hours[i]
		b = jsonenc.AppendTime(append(b, `{"start":`...), hour.Start)
		b = strconv.AppendInt(append(b, `,"pending":`...), hour.Pending, 10)
		b = append(appendCounts(append(b, ','), &hour.Counts), '}')
	}
	b = h.warnOfParameters(c, "account_id").AppendWarnings(append(b, ']'))
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(b, '}', '\n'))
	return nil
}

// appendCounts appends the members that the totals and the buckets share.
func appendCounts(b []byte, c *engine.StatsCounts) []byte {
	b = strconv.AppendInt(append(b, `"accepted":`...), c.Accepted, 10)
	b = strconv.AppendInt(append(b, `,"delivered":`...), c.Delivered, 10)
	b = strconv.AppendInt(append(b, `,"failed":`...), c.Failed, 10)
	b = strconv.AppendInt(append(b, `,"failed_attempts":`...), c.FailedAttempts, 10)
	b = jsonenc.AppendMillisOrNull(append(b, `,"p50_ms":`...), c.P50)
	return jsonenc.AppendMillisOrNull(append(b, `,"p99_ms":`...), c.P99)
}

func appendDisk(b []byte, d *engine.DiskUsage) []byte {
	b = strconv.AppendInt(append(b, `{"data_bytes":`...), d.DataBytes, 10)
	b = appendCountOrNull(append(b, `,"limit_bytes":`...), cmp.Or(d.LimitBytes, -1))
	b = appendCountOrNull(append(b, `,"free_bytes":`...), d.FreeBytes)
	b = appendCountOrNull(append(b, `,"total_bytes":`...), d.TotalBytes)
	return append(strconv.AppendBool(append(b, `,"full":`...), d.Full), '}')
}
