// Package retrydelay evaluates expressions for the delay before a retry, such as
// "min(pow(2, retried) * 1000, 60000)". The result is in milliseconds.
//
//	sum     = product { ("+" | "-") product }
//	product = factor { ("*" | "/") factor }
//	factor  = ("+" | "-") factor | number | "retried" | "(" sum ")" | function "(" sum { "," sum } ")"
//
// An expression is stored as text and evaluated at each failure, so the grammar can only grow. It
// is evaluated while it is parsed, in one pass and without allocating. The package has no state.
package retrydelay

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// The bounds of an expression and of its result.
const (
	MaxBytes = 256
	MaxDepth = 16 // of parentheses, calls and signs
	MaxDelay = 24 * time.Hour
)

// Check returns an error for users if an expression is malformed, or has no value for the first retry.
func Check(text string) error {
	ms, err := evaluate(text, 0)
	if err == nil && math.IsNaN(ms) {
		return errors.New("its value is undefined when retried is 0, as for 0/0 or sqrt(-1)")
	}
	return err
}

// Delay returns the delay before a retry, given the number of earlier retries. A negative value
// counts as 0. One that is undefined or too large counts as MaxDelay, as does a malformed text.
func Delay(text string, retried int) time.Duration {
	ms, err := evaluate(text, retried)
	if err != nil || !(ms < float64(MaxDelay.Milliseconds())) {
		return MaxDelay
	}
	return time.Duration(math.Round(max(ms, 0))) * time.Millisecond
}

func evaluate(text string, retried int) (float64, error) {
	if len(text) > MaxBytes {
		return 0, fmt.Errorf("it is longer than %d bytes", MaxBytes)
	}
	p := parser{text: text, retried: float64(retried)}
	value := p.sum()
	p.skipSpace()
	if p.at < len(text) {
		if _, err := time.ParseDuration(text); err == nil {
			return 0, errors.New("it has a unit: give milliseconds, such as 5000")
		}
		p.expect("an operator")
	}
	return value, p.err
}

// A parser keeps its first error, and then finds no more input.
type parser struct {
	text    string
	at      int // offset of the next byte
	depth   int
	retried float64
	err     error
}

// fail notes an error at the current position. Only ASCII precedes it, so bytes are characters.
func (p *parser) fail(reason string) {
	if p.err == nil {
		p.err = fmt.Errorf("at character %d, %s", p.at+1, reason)
	}
	p.at = len(p.text)
}

func (p *parser) expect(what string) {
	found := "the text ends"
	if r, n := utf8.DecodeRuneInString(p.text[p.at:]); n > 0 {
		found = "it has " + strconv.QuoteRune(r)
	}
	p.fail(found + " where " + what + " belongs")
}

func (p *parser) skipSpace() { p.span(func(c byte) bool { return c == ' ' || c == '\t' }) }

// span reads the bytes for which belongs is true.
func (p *parser) span(belongs func(byte) bool) string {
	start := p.at
	for p.at < len(p.text) && belongs(p.text[p.at]) {
		p.at++
	}
	return p.text[start:p.at]
}

// take reads the next character if it is one of chars, and returns it or 0.
func (p *parser) take(chars string) byte {
	p.skipSpace()
	if p.at == len(p.text) || strings.IndexByte(chars, p.text[p.at]) < 0 {
		return 0
	}
	p.at++
	return p.text[p.at-1]
}

func (p *parser) sum() float64 {
	for value := p.product(); ; {
		switch p.take("+-") {
		case '+':
			value += p.product()
		case '-':
			value -= p.product()
		default:
			return value
		}
	}
}

func (p *parser) product() float64 {
	for value := p.factor(); ; {
		switch p.take("*/") {
		case '*':
			value *= p.factor()
		case '/':
			value /= p.factor()
		default:
			return value
		}
	}
}

func (p *parser) factor() (value float64) {
	p.skipSpace()
	if p.depth > MaxDepth {
		p.fail("it is nested deeper than " + strconv.Itoa(MaxDepth) + " levels")
		return 0
	}
	p.depth++
	switch p.take("+-(") {
	case '+':
		value = p.factor()
	case '-':
		value = -p.factor()
	case '(':
		value = p.sum()
		p.close()
	default:
		value = p.operand()
	}
	p.depth--
	return value
}

func (p *parser) close() {
	if p.take(")") == 0 {
		p.expect("an operator or ')'")
	}
}

func isLetter(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' || c == '_' }
func isDigit(c byte) bool  { return '0' <= c && c <= '9' }

// operand reads a number, the variable or a call.
func (p *parser) operand() float64 {
	start := p.at
	switch name := p.span(isLetter); name {
	case "":
		return p.number()
	case "retried":
		return p.retried
	default:
		f, known := functions[name]
		if !known {
			p.at = start
			p.fail("it has the unknown name " + strconv.Quote(name) + ": use retried, pow, sqrt, abs, exp, floor, ceil, round, min or max")
			return 0
		}
		return p.call(name, f)
	}
}

// number reads a decimal number, which may have an exponent.
func (p *parser) number() float64 {
	start := p.at
	if p.span(func(c byte) bool { return isDigit(c) || c == '.' }) == "" {
		p.expect("a number, retried, a function or '('")
		return 0
	}
	if p.at+1 < len(p.text) && p.text[p.at]|0x20 == 'e' {
		p.at += 2 // a sign or a digit follows
		p.span(isDigit)
	}
	text := p.text[start:p.at]
	value, err := strconv.ParseFloat(text, 64)
	if err != nil {
		p.at = start
		p.fail("it has the invalid number " + strconv.Quote(text))
	}
	return value
}

// A function takes one argument, or two. A variadic one takes more too, from left to right.
type function struct {
	unary    func(float64) float64
	binary   func(x, y float64) float64
	variadic bool
}

var functions = map[string]function{
	"sqrt": {unary: math.Sqrt}, "abs": {unary: math.Abs}, "exp": {unary: math.Exp},
	"floor": {unary: math.Floor}, "ceil": {unary: math.Ceil}, "round": {unary: math.Round},
	"pow": {binary: math.Pow}, "min": {binary: math.Min, variadic: true}, "max": {binary: math.Max, variadic: true},
}

func (p *parser) call(name string, f function) float64 {
	if p.take("(") == 0 {
		p.expect("the '(' of " + name)
	}
	value := p.sum()
	switch {
	case f.unary != nil:
		value = f.unary(value)
	case p.take(",") == 0:
		p.expect("the ',' before the second argument of " + name)
	default:
		value = f.binary(value, p.sum())
		for f.variadic && p.take(",") != 0 {
			value = f.binary(value, p.sum())
		}
	}
	p.close()
	return value
}
