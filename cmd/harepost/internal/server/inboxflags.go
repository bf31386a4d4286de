package server

import (
	"fmt"
	"net"

	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/internal/provider"
	"github.com/harepost/harepost/internal/publicurl"
)

type inboxFlags struct {
	InboxURL      string `name:"inbox-url" nodes:"same" placeholder:"URL" help:"Where providers reach the inboxes, such as https://in.example.com. Default: --public-url."`
	InboxListen   string `name:"inbox-listen" nodes:"own" placeholder:"HOST:PORT" help:"A second address, which serves only the inboxes and /readyz, so that nothing else faces the internet. It uses --tls-cert too."`
	MaxInboxBytes int    `name:"max-inbox-bytes" nodes:"same" default:"0" help:"Maximum size of a body that an inbox receives, up to 25MiB. Larger requests get 413. 0 means 25 MiB for GitHub and GitLab, and 4 MiB for other providers."`
}

func (f *inboxFlags) checkInboxes() error {
	if f.MaxInboxBytes < 0 || f.MaxInboxBytes > provider.LargestBodyBytes {
		return fmt.Errorf("--max-inbox-bytes must be from 0 to %d (25MiB), not %d", provider.LargestBodyBytes, f.MaxInboxBytes)
	}
	if _, err := publicurl.Parse(f.InboxURL); err != nil {
		return fmt.Errorf("--inbox-url %w", err)
	}
	if f.InboxListen == "" {
		return nil
	}
	if _, port, err := net.SplitHostPort(f.InboxListen); err == nil {
		if _, err := net.LookupPort("tcp", port); err == nil {
			return nil // unlike --listen, the flag accepts the name of a service, such as :https
		}
	}
	_, _, err := flagvalue.SplitAddress("--inbox-listen", f.InboxListen)
	return err
}

// inboxURL returns api.Options.InboxURL. Without a setting, inboxes with a listener of their own are
// named by its address.
func (srv *Server) inboxURL() string {
	if ls := srv.listeners; srv.cfg.InboxURL == "" && srv.cfg.PublicURL == "" && ls.inboxes != nil {
		return listeners{tcp: ls.inboxes, cert: ls.cert}.url()
	}
	return srv.cfg.InboxURL
}
