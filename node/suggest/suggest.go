// Package suggest finds the name that a user probably meant to type.
package suggest

import "strings"

// Hint returns " (did you mean NAME?)" for the end of an error, or "" if no known name is close to
// word. A name is close if it differs by a typo or two, or begins with word. Case does not count,
// and dots, dashes and underscores are equal.
func Hint(word string, known []string) string {
	word = fold(word)
	maxTypos := min(len(strings.TrimLeft(word, "_"))/3, 2)
	best, bestScore := "", maxTypos+2
	for _, name := range known {
		folded, score := fold(name), bestScore
		if len(word) <= len(folded)+maxTypos { // bounds the work for a long word
			score = distance(word, folded)
		}
		if score > maxTypos {
			if maxTypos == 0 || !strings.HasPrefix(folded, word) {
				continue
			}
			score = maxTypos + 1
		}
		if score < bestScore {
			best, bestScore = name, score
		}
	}
	if best == "" {
		return ""
	}
	return " (did you mean " + best + "?)"
}

var separators = strings.NewReplacer("-", "_", ".", "_")

func fold(s string) string { return separators.Replace(strings.ToLower(s)) }

// distance returns the number of insertions, deletions, substitutions and swaps of adjacent bytes
// that turn a into b.
func distance(a, b string) int {
	d := make([][]int, len(a)+1)
	for i := range d {
		d[i] = make([]int, len(b)+1)
		for j := range d[i] {
			switch {
			case i == 0 || j == 0:
				d[i][j] = i + j
			case a[i-1] == b[j-1]:
				d[i][j] = d[i-1][j-1]
			case i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1]:
				d[i][j] = 1 + min(d[i-2][j-2], d[i-1][j], d[i][j-1])
			default:
				d[i][j] = 1 + min(d[i-1][j-1], d[i-1][j], d[i][j-1])
			}
		}
	}
	return d[len(a)][len(b)]
}
