package mqtt

import (
	"bytes"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A topic and its routing key differ in four characters, which change places: a/b.c is a.b/c. So
// every topic and every filter has a key that means exactly the same to a topic exchange.
//
// RabbitMQ only replaces / and +, so a.b/c is a.b.c there. A message whose topic has dots gets that
// key too, for consumers that know it from RabbitMQ.

// appendKey appends the exact key of a topic or a filter, or the topic or filter of a key.
func appendKey[S ~string | ~[]byte](dst []byte, topic S) []byte {
	at := len(dst)
	dst = append(dst, topic...)
	for i, b := range dst[at:] {
		switch b {
		case '/':
			dst[at+i] = '.'
		case '.':
			dst[at+i] = '/'
		case '+':
			dst[at+i] = '*'
		case '*':
			dst[at+i] = '+'
		}
	}
	return dst
}

// appendRabbitKey appends the key that RabbitMQ gives a topic or a filter.
func appendRabbitKey[S ~string | ~[]byte](dst []byte, topic S) []byte {
	at := len(dst)
	dst = append(dst, topic...)
	for i, b := range dst[at:] {
		switch b {
		case '/':
			dst[at+i] = '.'
		case '+':
			dst[at+i] = '*'
		}
	}
	return dst
}

// isExact reports whether both keys of a topic are the same.
func isExact(topic []byte) bool {
	return bytes.IndexByte(topic, '.') < 0 && bytes.IndexByte(topic, '*') < 0
}

// appendTopic appends the topic of a message with any routing key. A level that needs escaping can
// only have matched a wildcard, so the topic still matches the subscriber's filter.
func appendTopic(dst, key []byte) []byte {
	switch {
	case len(key) == 0:
		return append(dst, '/')
	case bytes.IndexByte(key, '*') >= 0 || bytes.IndexByte(key, '#') >= 0 || !isPrintable(key):
		key = appendEscaped(nil, key, "*#")
	}
	return appendKey(dst, key)
}

// nextRune returns the size of the first character, and whether every MQTT client accepts it.
// libmosquitto and Paho for Java disconnect on control characters and non-characters, as section
// 1.5.4 allows.
func nextRune(text []byte) (size int, printable bool) {
	r, size := utf8.DecodeRune(text)
	invalid := r == utf8.RuneError && size == 1
	return size, !invalid && !unicode.IsControl(r) && !unicode.Is(unicode.Noncharacter_Code_Point, r)
}

// isPrintable reports whether every MQTT client accepts a string.
func isPrintable(text []byte) bool {
	for i := 0; i < len(text); i++ {
		if b := text[i]; b < ' ' || b > '~' {
			size, printable := nextRune(text[i:])
			if !printable {
				return false
			}
			i += size - 1
		}
	}
	return true
}

// appendEscaped appends text, with %XX for each byte that is not printable or is in special.
func appendEscaped(dst, text []byte, special string) []byte {
	for len(text) > 0 {
		size, printable := nextRune(text)
		if printable && strings.IndexByte(special, text[0]) < 0 {
			dst = append(dst, text[:size]...)
		} else {
			for _, b := range text[:size] {
				const hex = "0123456789ABCDEF"
				dst = append(dst, '%', hex[b>>4], hex[b&15])
			}
		}
		text = text[size:]
	}
	return dst
}
