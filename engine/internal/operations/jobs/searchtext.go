package jobs

import (
	"fmt"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/job"
)

// The text of Filter.Payload is a part of a body, so a stored job has it encrypted like one.

// sealFilter returns the filter of a new job in its stored form.
func (s *Service) sealFilter(j *job.Job) (delivery.Filter, error) {
	f := j.Filter
	if f.Payload == "" {
		return f, nil
	}
	coder := codec.Encoder(nil, s.cipherOf(j))
	coder.Secret(func(c *codec.Coder) { c.String(&f.Payload) })
	sealed, err := coder.Finish()
	f.Payload = string(sealed)
	return f, err
}

// openFilter returns the filter of a stored job.
func (s *Service) openFilter(j *job.Job) (delivery.Filter, error) {
	f := j.Filter
	if f.Payload == "" {
		return f, nil
	}
	coder := codec.Decoder([]byte(f.Payload), s.cipherOf(j))
	coder.Secret(func(c *codec.Coder) { c.String(&f.Payload) })
	if _, err := coder.Finish(); err != nil {
		return j.Filter, fmt.Errorf("engine: filter of %s: %w", j.ID, err)
	}
	return f, nil
}

func (s *Service) cipherOf(j *job.Job) codec.Cipher {
	return s.opts.Vault.RecordCipher(j.Account, []byte(j.ID.String()))
}
