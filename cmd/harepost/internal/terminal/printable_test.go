package terminal

import "testing"

func TestPrintableEscapesHiddenCharacters(t *testing.T) {
	t.Parallel()
	f := func(text, want string) {
		t.Helper()
		if got := Printable(text); got != want {
			t.Errorf("%+q: %q, want %q", text, got, want)
		}
	}
	f("é 日本語 😀\tعربي\u00a0!", "é 日本語 😀\tعربي\u00a0!")
	f("\x1b[31mred\x07\x7f\r\n", `\x1b[31mred\a\x7f\r\n`)
	f("\u009b31m", `\u009b31m`)
	f("gnp.\u202egpj", `gnp.\u202egpj`)
	f("pay\u200bpal\ufeff\u2066\u2028\u3164", `pay\u200bpal\ufeff\u2066\u2028\u3164`)
	f("\U000e0041", `\U000e0041`)
	f("pay\u200dpal é\U000e0041\U000e0042", `pay\u200dpal é\U000e0041\U000e0042`)
	for _, text := range []string{"می\u200cخواهم", "👩\u200d💻", "🏴\U000e0067\U000e0062\U000e007f", "\U0001fae9", "a\u202fb", "M\xfcnchen"} {
		f(text+"\n"+text, text+`\n`+text)
	}
}
