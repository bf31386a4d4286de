package source

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/harepost/harepost/internal/nearest"
)

// maxListedSubjects bounds the subjects that are fetched to explain an idle consumer.
const maxListedSubjects = 10_000

// filtersOf returns a consumer's subjects, or nil if it reads all.
func filtersOf(c *jetstream.ConsumerInfo) []string {
	if c.Config.FilterSubject != "" {
		return []string{c.Config.FilterSubject}
	}
	return c.Config.FilterSubjects
}

// overlaps reports whether some subject matches both pattern and one of the others.
func overlaps(pattern string, others []string) bool {
	a := strings.Split(pattern, ".")
	return slices.ContainsFunc(others, func(other string) bool {
		b := strings.Split(other, ".")
		for i := range min(len(a), len(b)) {
			if a[i] == ">" || b[i] == ">" {
				return true
			} else if a[i] != b[i] && a[i] != "*" && b[i] != "*" {
				return false
			}
		}
		return len(a) == len(b)
	})
}

// checkSubject returns an error if the stream can have no message with the subject.
func checkSubject(subject string, s *jetstream.StreamConfig) error {
	if subject == "" || s.Mirror != nil || len(s.Sources) > 0 || s.SubjectTransform != nil || overlaps(subject, s.Subjects) {
		return nil
	}
	return fmt.Errorf("subject is %q, but the stream %s takes only %s: correct subject=", subject, s.Name, strings.Join(s.Subjects, ", "))
}

// findUnread explains why a filter that has never matched looks mistyped. It returns "" if the stream's
// messages are meant for other consumers. Those without a filter do not count, since they may be archives.
func findUnread(ctx context.Context, stream jetstream.Stream, s *jetstream.StreamInfo, own []string) (string, error) {
	text := fmt.Sprintf("has never had a message with the subject %s, ", strings.Join(own, " or "))
	filters, consumers := slices.Clone(own), stream.ListConsumers(ctx)
	for c := range consumers.Info() {
		filters = append(filters, filtersOf(c)...)
	}
	if err := consumers.Err(); err != nil {
		return "", err
	}
	if s.State.Msgs == 0 || s.State.NumSubjects > maxListedSubjects { // interest retention keeps no unread message
		if s.State.Consumers > 1 {
			return "", nil
		}
		return text + "although the stream has had others", nil
	}
	s, err := stream.Info(ctx, jetstream.WithSubjectFilter(">"))
	if err != nil {
		return "", err
	}
	unread := slices.DeleteFunc(slices.Sorted(maps.Keys(s.State.Subjects)), func(subject string) bool { return overlaps(subject, filters) })
	if len(unread) == 0 {
		return "", nil
	}
	var meant string
	if near := nearest.Mistyped(own[0], unread); len(near) > 0 {
		meant = near[0]
	}
	return text + fmt.Sprintf("while the stream has messages for no consumer, such as with %.200s", cmp.Or(meant, unread[0])), nil
}
