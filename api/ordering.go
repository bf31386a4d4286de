package api

import "strconv"

// orderingKeyChars is the maximum length of an ordering key, which is stored with each delivery.
const orderingKeyChars = 255

// readOnFailure reads on_failure, which decides whether a dead letter blocks its ordering key.
func (r *sendRequest) readOnFailure() error {
	v, given, err := r.str("on_failure")
	if err != nil || !given {
		return err
	}
	switch string(v) {
	case "block":
	case "skip":
		r.send.SkipFailed = true
	default:
		return invalid("on_failure", quoted(v), "block or skip")
	}
	r.hasOnFailure = true
	return nil
}

// checkOrdering validates ordering_key, which on_failure requires.
func (r *sendRequest) checkOrdering() error {
	if !r.hasOrderingKey {
		if r.hasOnFailure {
			return refused("on_failure", "it says what a failure means for others with the same ordering_key, and there is none")
		}
		return nil
	}
	chars, ok := isPrintable(r.orderingKey)
	if !ok || chars == 0 || chars > orderingKeyChars {
		return refusedValue("ordering_key", string(r.orderingKey), "it must have 1 to "+strconv.Itoa(orderingKeyChars)+
			" printable characters, without a space at either end")
	}
	r.send.OrderingKey = alias(r.orderingKey)
	return nil
}
