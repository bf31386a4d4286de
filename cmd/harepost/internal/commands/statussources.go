package commands

import (
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// maxSourceLag is how long the request of a source may wait before "harepost status" reports it.
const maxSourceLag = time.Minute

// checkSources reports the sources that fail, lag or have refused requests. Only the operator sees them.
func (s *survey) checkSources() error {
	if !s.isOperator {
		if s.hasSources {
			s.Unchecked = append(s.Unchecked, "sources")
		}
		return nil
	}
	var list struct{ Data []client.Source }
	if err := s.api.Get(s.ctx, "/v1/sources", &list); isWithheld(err) && !s.hasSources {
		return nil
	} else if err != nil {
		return err
	}
	for _, v := range list.Data {
		if s.accountID != "" && v.AccountID != "" && v.AccountID != s.accountID {
			continue
		}
		switch late := v.LagSeconds > maxSourceLag.Seconds(); {
		case v.State == "failing":
			s.addError("source", "harepost sources list", "%s", troubleText(&v, s.now))
		case late && v.Reason != "":
			s.addWarning("source", "harepost sources list", "%s; its lag is %s", troubleText(&v, s.now), lagText(&v))
		case late:
			s.addWarning("source", "harepost sources list", "source %s has a lag of %s", v.Name, lagText(&v))
		}
		if v.Refused > 0 {
			s.addWarning("source", "harepost sources refused "+v.Name, "source %s has %s", v.Name, terminal.Plural(v.Refused, "refused request", "refused requests"))
		}
	}
	return nil
}
