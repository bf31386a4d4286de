package events

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/internal/delivery/destinations"
	"github.com/harepost/harepost/internal/pasted"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/weburl"
)

// maxSentenceRunes bounds the first sentence of a text. Discord refuses a message above 2,000 characters.
const maxSentenceRunes = 600

// TestBody returns the event that the operator sends to test the way to a person.
func (r *Reporter) TestBody() []byte {
	ev := event{Type: eventTest, At: r.core.Timestamp()}
	ev.Text = r.textOf(&ev)
	return ev.encode()
}

// textOf returns an event's message for a chat channel: what has happened, and where to look.
func (r *Reporter) textOf(ev *event) string {
	text := plainText(ev.sentence()) + ev.adviseRetry()
	switch {
	case r.consoleURL == "":
		return text + " See `harepost status`."
	case ev.ConsoleURL != "" && ev.Condition != nil && ev.Condition.Owner == condition.CustomerOwner:
		return text + " See " + ev.ConsoleURL
	case ev.AccountID != "": // the overview has the company's conditions, with the buttons for their repair
		return text + " See " + r.consoleURL + "/?account_id=" + ev.AccountID
	}
	return text + " See " + r.consoleURL + "/"
}

// sentence says what has happened. It may contain text that customers and receivers have written.
func (ev *event) sentence() string {
	receiver := ev.Destination
	if c := ev.Customer; c != nil {
		receiver = c.Endpoint.URL + " of " + c.App.Name
	}
	seconds := func(n int64) string { return phrase.Duration(time.Duration(n) * time.Second) }
	switch ev.Type {
	case eventTest:
		return "This is a test of Harepost's operator events, and nothing is wrong."
	case eventBreakerOpened:
		return fmt.Sprintf("Warning: %s keeps failing, so its deliveries wait until it works again.", receiver)
	case eventBreakerClosed, eventRecovered:
		return fmt.Sprintf("Recovered: %s accepts deliveries again.%s", receiver, ev.aboutWaiting())
	case eventFailing:
		return fmt.Sprintf("Failing for %s: %s", seconds(ev.FailingSeconds), ev.Condition.Cause)
	case eventLag:
		return fmt.Sprintf("Warning: a delivery to %s has been due for %s.", cmp.Or(receiver, "a receiver"), seconds(*ev.LagSeconds))
	case eventLagCleared:
		if ev.Waiting != nil {
			return "Ended: the destination that lagged is paused or failing." + ev.aboutWaiting()
		}
		return "Ended: deliveries have caught up."
	case eventDeadLetters:
		return fmt.Sprintf("Warning: the last hour has had %s.", phrase.Plural(*ev.DeadLetters, "dead letter", "dead letters"))
	case eventDeadLettersCleared:
		return fmt.Sprintf("Ended: the last hour has had only %s.", phrase.Plural(*ev.DeadLetters, "dead letter", "dead letters"))
	case eventDropped:
		return fmt.Sprintf("Warning: there were too many operator events, so the server has dropped %d.", ev.Count)
	}
	switch {
	case ev.State == "cleared" && ev.Waiting != nil:
		return fmt.Sprintf("Ended: the warning %q about %s.%s", ev.Condition.Title, receiver, ev.aboutWaiting())
	case ev.State == "cleared":
		return "Ended, and no longer true: " + ev.Condition.Cause
	case ev.Condition.Severity == condition.Error:
		return "Error: " + ev.Condition.Cause
	}
	return "Warning: " + ev.Condition.Cause
}

// aboutWaiting returns the sentence that follows the end of a destination's trouble.
func (ev *event) aboutWaiting() string {
	switch {
	case ev.Waiting == nil:
		return ""
	case *ev.Waiting == 0:
		return " No delivery waits now."
	}
	return " " + phrase.Plural(*ev.Waiting, "delivery waits", "deliveries wait") + " now."
}

// plainName matches the names of destinations that a chat and a shell leave as they are.
var plainName = regexp.MustCompile(`^(https?://|flow:)[\w.:-]+$`)

// adviseRetry returns the sentence that follows aboutWaiting, or "". plainText would spoil its command.
func (ev *event) adviseRetry() string {
	endsFailure := ev.Type == eventBreakerClosed || ev.Condition != nil && isFailure(ev.Condition.Kind)
	if !endsFailure || ev.Waiting == nil || *ev.Waiting == 0 {
		return ""
	}
	text := ` To send those that wait for a retry, use "Retry now" in the console`
	if plainName.MatchString(ev.Destination) {
		text += ", or with the admin token `" + condition.Command(destinations.RetryCommand+" --account-id "+ev.AccountID+" --destination", ev.Destination) + "`"
	}
	return text + "."
}

var (
	// lookAlikes replaces the characters with which Slack and Discord mention, link and format. Their
	// escapes differ, so only similar characters are safe in both.
	lookAlikes = strings.NewReplacer("<", "‹", ">", "›", "&", "＆", "@", "＠", "[", "［", "]", "］", "*", "∗", "~", "∼", "|", "¦", "`", "'")

	// schemes matches what makes a chat show a link. emphasis matches an underscore that begins italics.
	schemes  = regexp.MustCompile(`(?i)[a-z][a-z0-9+.-]*://`)
	emphasis = regexp.MustCompile(`\b_`)
)

// plainText returns a sentence as one line that a chat shows as it is. Of each URL it keeps only the host.
func plainText(sentence string) string {
	runes := []rune(schemes.ReplaceAllString(weburl.WithoutPaths(sentence), ""))
	if len(runes) > maxSentenceRunes { // a long name stands before what is wrong
		const half = maxSentenceRunes / 2
		runes = append(append(runes[:half], '…'), runes[len(runes)-half:]...)
	}
	var before rune
	for i, r := range runes {
		if unicode.IsSpace(r) || pasted.IsHidden(before, r) {
			runes[i] = ' '
		}
		before = runes[i]
	}
	return emphasis.ReplaceAllString(lookAlikes.Replace(string(runes)), "＿")
}
