package api

import (
	"encoding/json"
	"testing"
)

func TestTaskIsAJobUnderV1(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	s.do("PATCH", erpPath, s.key, `{"disabled":true}`).want(200)
	for range 60 {
		s.createMessage(`"payload":{}`)
	}
	s.do("PATCH", erpPath, s.key, `{"disabled":false,"throttleRate":1}`).want(200)
	var task struct {
		ID   string
		Data struct{ JobID string }
	}
	for range 2 {
		started := s.do("POST", erpPath+"/replay-missing", s.key, `{"since":"2020-01-01T00:00:00Z"}`)
		started.want(202)
		if err := json.Unmarshal([]byte(started.body), &task); err != nil {
			t.Fatal(err)
		}
	}
	s.do("GET", "/v1/jobs", s.key, "").wantParts(200, `"kind":"resend"`, `"task_id":"`+task.ID, `"queued":true`, `"since":"2020-01-01T00:00:00Z"`)
	s.do("GET", "/v1/replays/"+task.Data.JobID, s.key, "").want(404)
	s.do("POST", "/v1/jobs/"+task.Data.JobID+"/cancel", s.key, "").wantParts(200, `"status":"canceled"`)
	s.do("GET", "/api/v1/background-task/"+task.ID, s.key, "").wantParts(200, `"status":"failed"`, `"error":"canceled"`)
}

func TestExpungeAllIsATaskOfTheCompanyAlone(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	msg := s.createMessage(`"payload":{"card":1}`)
	task := s.do("POST", shopPath+"/msg/expunge-all-contents", s.key, "").want(202)
	path, job := "/api/v1/background-task/"+task["id"].(string), task["data"].(map[string]any)["jobId"].(string)
	if j := s.awaitJob(s.key, job); j["kind"] != "expunge" || j["app_id"] == nil || j["resend"] != nil {
		t.Errorf("the job is %v", j)
	}
	s.do("GET", path, s.key, "").wantParts(200, `"status":"finished"`, `"task":"application.purge_content"`, `"messagesPurged":1`)
	s.do("GET", shopPath+"/msg/"+msg, s.key, "").wantParts(200, `"payload":{"expired":true}`)

	customer := s.customerToken("null")
	s.do("GET", "/api/v1/background-task", customer, "").wantParts(200, `"data":[]`)
	s.do("POST", path+"/cancel", customer, "").want(404)
	support, _ := s.keyWith(s.key, `{"scope":"support"}`)
	s.do("POST", path+"/cancel", support, "").want(403)
	s.do("POST", "/v1/jobs/"+job+"/cancel", support, "").want(403)
}
