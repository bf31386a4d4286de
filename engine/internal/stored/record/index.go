package record

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// The indexes and marks. Their values are a bare id, number or flag.
const (
	AppUID      Prefix = 'u' // by uid: the application's id
	Revocation  Prefix = 'v' // by a deleted application: its token generation, unless that is 0
	ErasedApp   Prefix = 'x' // see Erasure
	EndpointApp Prefix = 'p' // by endpoint: its application's id, which keeps imported ids unique
	Rate        Prefix = 'l' // by RateKey: an endpoint's rate, if it has one
	Expiry      Prefix = 'y' // by application and endpoint: when its certificates expire, in Unix seconds
	AccountOrg  Prefix = 'o' // the id of the organization for which the account was created
	OrgAccount  Prefix = 'g' // by organization: its account; belongs to command.ServerAccount
)

func init() {
	for p, check := range map[Prefix]func(key, value []byte, get Getter) error{
		AppUID: checkAppUID, EndpointApp: checkEndpointApp, ErasedApp: checkErasure, AccountOrg: checkID,
		Revocation: checkNumber, Rate: checkNumber, OrgAccount: checkNumber, Expiry: checkNumber,
	} {
		register(p, rules{check: check})
	}
}

func checkAppUID(key, value []byte, get Getter) error {
	if app, err := App.Decode(get(append(App.Key(), value...)), nil); err != nil || app.UID != string(key[1:]) {
		return fmt.Errorf("it names no application with the uid %q", key[1:])
	}
	return nil
}

func checkEndpointApp(key, value []byte, get Getter) error {
	if get(append(append(Endpoint.Key(), value...), key[1:]...)) == nil {
		return errors.New("it names no endpoint")
	}
	return nil
}

func checkErasure(key, value []byte, _ Getter) error { return errOf(DecodeErasure(key, value)) }
func checkID(_, value []byte, _ Getter) error        { return errOf(DecodeID(value)) }
func checkNumber(_, value []byte, _ Getter) error    { return errOf(DecodeNumber(value)) }

func errOf[T any](_ T, err error) error { return err }

// RateKey returns the key of an endpoint's rate. The endpoint's id is the flow key of its lane.
func RateKey(endpoint fanout.ID) []byte {
	return binary.BigEndian.AppendUint64(Rate.Key(), delivery.FlowDestination(fanout.EndpointPrefix.Format(endpoint)))
}

// DestinationOf returns the lane in the key of a rate.
func DestinationOf(key []byte) (destination uint64, ok bool) {
	if len(key) != 1+8 || Prefix(key[0]) != Rate {
		return 0, false
	}
	return binary.BigEndian.Uint64(key[1:]), true
}

// EncodeNumber returns the value that holds a number.
func EncodeNumber(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// DecodeNumber reverses EncodeNumber.
func DecodeNumber(value []byte) (uint64, error) {
	if len(value) != 8 {
		return 0, fmt.Errorf("decode a number: %w", wire.ErrMalformed)
	}
	return binary.BigEndian.Uint64(value), nil
}

// DecodeID decodes a value that consists of an id.
func DecodeID(value []byte) (fanout.ID, error) {
	if len(value) != idBytes {
		return fanout.ID{}, fmt.Errorf("decode an id: %w", wire.ErrMalformed)
	}
	return fanout.ID(value), nil
}
