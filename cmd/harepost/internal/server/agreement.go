package server

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/harepost/harepost/internal/panics"
)

// The tag "nodes" of each flag says what the nodes of a cluster must agree on.
const (
	sameValue  = "same"
	sameSecret = "secret" // the same value, which may contain a secret
	sameUse    = "given"  // all or none have the flag; its value is a file or depends on the zone
	ownValue   = "own"    // nothing
)

// secretHashRounds of PBKDF2 make it slow to guess a secret from its hash.
const secretHashRounds = 100_000

// maxHashWait is how long a check waits for those hashes. On a starved machine they take many seconds,
// in which the leader would report the node as unreachable.
const maxHashWait = 500 * time.Millisecond

// shareSettings sets what this node compares with the others. The secrets are hashed on first use.
func (srv *Server) shareSettings(cfg Config) {
	if c := srv.cluster; c != nil {
		c.settings.Store(new(onceInBackground(func() map[string]string { return cfg.sharedSettings(c.identity.ClusterID()) })))
	}
}

// onceInBackground is sync.OnceValue, except that a call returns nil after maxHashWait. Nothing is
// then compared. The goroutine that computes ends by itself.
func onceInBackground(compute func() map[string]string) func() map[string]string {
	var settings map[string]string
	var work panics.Group
	done := make(chan struct{})
	start := sync.OnceFunc(func() {
		work.Go(func() {
			defer close(done)
			settings = compute()
		})
	})
	return func() map[string]string {
		start()
		select {
		case <-done:
			work.Wait() // repeats a panic of compute
			return settings
		case <-time.After(maxHashWait):
			return nil
		}
	}
}

// sharedSettings returns the values that all nodes should have, by their flags' names.
func (c *Config) sharedSettings(salt string) map[string]string {
	parsed, flags := c.parsedValues(), reflect.ValueOf(c.Cmd)
	settings := map[string]string{}
	for _, field := range reflect.VisibleFields(flags.Type()) {
		name, rule := field.Tag.Get("name"), field.Tag.Get("nodes")
		if name == "" || rule == ownValue {
			continue
		}
		value, isParsed := parsed[name]
		if !isParsed {
			value = flags.FieldByIndex(field.Index).Interface()
		}
		switch text := fmt.Sprint(value); {
		case rule == sameUse:
			settings[name] = fmt.Sprint(text != "")
		case rule == sameSecret && text != "":
			hash, _ := pbkdf2.Key(sha256.New, text, []byte(salt+name), secretHashRounds, sha256.Size) // the lengths are valid
			settings[name] = hex.EncodeToString(hash)
		default:
			settings[name] = text
		}
	}
	return settings
}

// parsedValues returns the settings that can be spelled in several ways, or be given in a file.
func (c *Config) parsedValues() map[string]any {
	asSet := func(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }
	asRanges := func(list []netip.Prefix) (texts []string) {
		for _, p := range list {
			texts = append(texts, p.Masked().String())
		}
		return asSet(texts)
	}
	values := map[string]any{
		"egress-allow":           asRanges(c.egressAllow),
		"portal-egress-allow":    asRanges(c.portalAllow),
		"egress-proxy-bypass":    asSet(c.EgressProxyBypass),
		"portal-frame-ancestors": asSet(c.PortalFrameAncestors),
		"restrict-endpoints":     c.fanOut.Restricts(c.Dev),
		"source":                 asSet(c.sources()),
		"svix-retry-schedule":    c.fanOut.RetrySchedule,
		"events-failing-after":   c.events.FailingAfter,
		"svix-jwt-secret":        c.svix.JWTSecret,
		"events-secret":          c.events.Secret,
		"join-token":             c.joinToken,
	}
	if c.backups.Target != nil {
		values["backup-to"] = c.backups.Target.Locate("")
	}
	return values
}
