package record

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/harepost/harepost/engine/fanout"
)

var errWrongKey = errors.New("its value belongs under another key")

// Check returns an error if a record is malformed or disagrees with the records that it refers to.
// get returns the value of another record of the same account, or nil.
func Check(key, value []byte, get func(key []byte) []byte) (err error) {
	if len(key) == 0 {
		return errors.New("its key is empty")
	}
	switch Kind(key[0]) {
	case App:
		return checkApp(key, value, get)
	case Endpoint, DeletedEndpoint:
		return checkEndpoint(key, value, get)
	case AppUID:
		if app, err := DecodeApp(get(append(App.Key(), value...))); err != nil || app.UID != string(key[1:]) {
			return fmt.Errorf("it names no application with the uid %q", key[1:])
		}
	case EndpointApp:
		if get(append(append(Endpoint.Key(), value...), key[1:]...)) == nil {
			return errors.New("it names no endpoint")
		}
	case EventType:
		var t fanout.EventType
		if t, err = DecodeEventType(value); err == nil && t.Name != string(key[1:]) {
			return errWrongKey
		}
	case OperationalApp:
		_, err = DecodeApp(value)
	case Response, TokenSecret:
		_, _, err = DecodeBlob(value)
	case Rate, OrgAccount, Revocation:
		_, err = DecodeNumber(value)
	case ErasedApp:
		_, err = DecodeErasure(key, value)
	case AccountOrg:
		_, err = DecodeID(value)
	default:
		return errors.New("its kind is unknown")
	}
	return err
}

func checkApp(key, value []byte, get func([]byte) []byte) error {
	app, err := DecodeApp(value)
	switch {
	case err != nil:
		return err
	case !bytes.Equal(key, App.Key(app.ID)):
		return errWrongKey
	case app.UID != "" && !bytes.Equal(get(AppUID.Named(app.UID)), app.ID[:]):
		return fmt.Errorf("the uid %q does not lead to this application", app.UID)
	}
	return nil
}

func checkEndpoint(key, value []byte, get func([]byte) []byte) error {
	ep, credentials, err := DecodeEndpoint(value)
	if err != nil {
		return err
	}
	kind := Endpoint
	if ep.Deleted {
		kind = DeletedEndpoint
	}
	var rate []byte
	if ep.Rate > 0 {
		rate = EncodeNumber(uint64(ep.Rate))
	}
	switch {
	case !bytes.Equal(key, kind.Key(ep.App, ep.ID)):
		return errWrongKey
	case !HasApp(ep.App, get):
		return fmt.Errorf("there is no application %s", fanout.AppPrefix.Format(ep.App))
	case ep.Deleted:
		return nil
	case !bytes.Equal(get(EndpointApp.Key(ep.ID)), ep.App[:]):
		return errors.New("the endpoint's id does not lead to its application")
	case !bytes.Equal(get(RateKey(ep.ID)), rate):
		return fmt.Errorf("the endpoint's destination does not have its rate of %d", ep.Rate)
	case credentials.Sealed:
		return nil
	}
	return DecodeCredentials(&ep, credentials.Data)
}

// HasApp reports whether an application exists, which may be the hidden one. get is as for Check.
func HasApp(id fanout.ID, get func([]byte) []byte) bool {
	if get(App.Key(id)) != nil {
		return true
	}
	hidden, err := DecodeApp(get(OperationalApp.Key()))
	return err == nil && hidden.ID == id
}
