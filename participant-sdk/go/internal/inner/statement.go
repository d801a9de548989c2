package inner

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Effect is what the text of a statement shows. The text may only say yes.
type Effect int

const (
	None    Effect = iota // it takes no snapshot, and changes no row
	Unknown               // only the database can tell
	Locks
	Writes
)

// Statement describes SQL of the application. participant-sdk/contract/statement-vectors.json has examples.
type Statement struct {
	Effect         Effect
	Local, Session []string // the settings that it changes
	LocksTable     bool
	Unlocks        bool // it releases a session lock of the database
	HidesSetting   bool // it may change a setting locally, and does not show the name or the scope
	Notifies       bool
}

var (
	writingWords = []string{"insert", "update", "delete", "merge", "replace", "notify", "load"}
	quietWords   = []string{"set", "reset", "show", "savepoint", "release", "rollback"}
	trueWords    = []string{"true", "t", "on", "yes", "1"}
	falseWords   = []string{"false", "f", "off", "no", "0"}
	settingName  = regexp.MustCompile(`^[a-z_]\w*(\.\w+)*$`)
	dollarQuote  = regexp.MustCompile(`^\$([A-Za-z_]\w*)?\$`)
)

// token is a word in lower case, a mark, or the content of a string.
type token struct {
	text     string
	isString bool
}

type tokens []token

// at returns the word or mark at a position, or "".
func (t tokens) at(i int) string {
	if i < 0 || i >= len(t) || t[i].isString {
		return ""
	}
	return t[i].text
}

// Read describes a text, which may have several statements. Backslashes escape in MySQL's strings.
func Read(text string, values []any, isMySQL bool) (s Statement) {
	all := split(text, isMySQL)
	for begin := 0; begin < len(all); {
		end := begin
		for end < len(all) && all.at(end) != ";" {
			end++
		}
		s.add(all[begin:end], values)
		begin = end + 1
	}
	return s
}

func (s *Statement) add(t tokens, values []any) {
	for t.at(0) == "(" {
		t = t[1:]
	}
	switch first := t.at(0); {
	case len(t) == 0:
		return
	case slices.Contains(writingWords, first):
		s.Effect = Writes
	case first == "lock":
		s.Effect, s.LocksTable = max(s.Effect, Locks), true
	case !slices.Contains(quietWords, first):
		s.Effect = max(s.Effect, Unknown)
	}
	s.addSet(t)
	s.Notifies = s.Notifies || t.at(0) == "notify"
	for i, one := range t {
		switch word, next := t.at(i), t.at(i+1); {
		case one.isString && t.at(0) == "do":
			s.addBlock(split(one.text, false))
		case word == "pg_notify":
			s.Effect, s.Notifies = Writes, true
		case t.at(0) == "with" && (t.at(i-1) == "(" || t.at(i-1) == ")") &&
			slices.Contains(writingWords, word) && next != "(":
			s.Effect = Writes
		case word == "for" && slices.Contains([]string{"update", "share", "no", "key"}, next),
			word == "lock" && next == "in", strings.Contains(word, "advisory_xact_lock"):
			s.Effect = max(s.Effect, Locks)
		case next != "(":
		case strings.HasPrefix(word, "pg_advisory_unlock"), word == "release_lock", word == "release_all_locks":
			s.Unlocks = true
		case word == "set_config":
			s.addSetConfig(t[i+2:], values)
		}
	}
}

// addBlock finds the settings in the body of a DO.
func (s *Statement) addBlock(t tokens) {
	for i := range t {
		if slices.Contains([]string{";", "begin", "then", "else", "loop"}, t.at(i-1)) {
			s.addSet(t[i:])
		}
		if t[i].isString && strings.HasPrefix(strings.ToLower(t[i].text), "set local ") { // for EXECUTE
			s.addSet(split(t[i].text, false))
		}
		if t.at(i) == "set_config" && t.at(i+1) == "(" {
			s.addSetConfig(t[i+2:], nil)
		}
	}
}

func (s *Statement) addSet(t tokens) {
	if t.at(0) != "set" && t.at(0) != "reset" {
		return
	}
	isLocal, i := t.at(1) == "local", 1
	if isLocal || t.at(1) == "session" && t.at(2) != "authorization" {
		i++
	}
	name := t.at(i)
	for ; t.at(i+1) == "."; i += 2 {
		name += "." + t.at(i+2)
	}
	switch name {
	case "constraints", "transaction", "characteristics":
	case "session":
		s.addName("session_authorization", isLocal)
		s.addName("role", isLocal)
	case "time":
		s.addName("timezone", isLocal)
	case "schema":
		s.addName("search_path", isLocal)
	default:
		s.addName(name, isLocal)
	}
}

// addSetConfig takes the tokens after the parenthesis.
func (s *Statement) addSetConfig(t tokens, values []any) {
	depth, last := 0, 0
	for i := 0; i < len(t) && depth >= 0 && t.at(i) != "set_config"; i++ {
		switch mark := t.at(i); {
		case mark == "(":
			depth++
		case mark == ")":
			depth--
		case mark == "," && depth == 0:
			last = i + 1
		}
	}
	if last == 0 || last >= len(t) {
		return
	}
	name, scope := "", valueOf(t[last:], values)
	if t[0].isString || strings.HasPrefix(t.at(0), "$") {
		name = valueOf(t, values)
	}
	isLocal := !slices.Contains(falseWords, scope)
	s.HidesSetting = s.HidesSetting || isLocal && !slices.Contains(trueWords, scope)
	s.addName(name, isLocal)
}

// valueOf returns the first argument if it is one token, with or without a cast, and otherwise "".
func valueOf(t tokens, values []any) string {
	end := 1
	if t.at(1) == ":" && t.at(2) == ":" {
		end = 4
	}
	if t.at(end) != "," && t.at(end) != ")" {
		return ""
	}
	number, err := strconv.Atoi(strings.TrimPrefix(t.at(0), "$"))
	if err == nil && t.at(0)[0] == '$' && number >= 1 && number <= len(values) {
		return strings.ToLower(fmt.Sprint(values[number-1]))
	}
	return strings.ToLower(t[0].text)
}

func (s *Statement) addName(name string, isLocal bool) {
	switch {
	case !settingName.MatchString(name):
		s.HidesSetting = s.HidesSetting || isLocal
	case isLocal:
		s.Local = append(s.Local, name)
	default:
		s.Session = append(s.Session, name)
	}
}

func split(text string, isMySQL bool) (all tokens) {
	for len(text) > 0 {
		length := 1
		switch c := text[0]; {
		case c <= ' ':
		case strings.HasPrefix(text, "--"), c == '#' && isMySQL:
			_, length = upTo(text, 1, "\n")
		case strings.HasPrefix(text, "/*"):
			_, length = upTo(text, 2, "*/")
		case c == '\'' || c == '"' && isMySQL:
			length = endOfString(text, isMySQL || all.at(len(all)-1) == "e")
			all = append(all, token{strings.Trim(text[:length], text[:1]), true})
		case c == '"' || c == '`':
			var name string
			name, length = upTo(text, 1, text[:1])
			// Only the name of a setting matters, and no quoted name is a keyword.
			isSetting := all.at(len(all)-1) == "." || slices.Contains([]string{"set", "local", "session", "reset"},
				all.at(len(all)-1))
			all = append(all, token{strings.ToLower(name), !isSetting})
		case c == '$' && !isMySQL && dollarQuote.MatchString(text):
			quote := dollarQuote.FindString(text)
			var body string
			body, length = upTo(text, len(quote), quote)
			all = append(all, token{body, true})
		default:
			for isWordByte(c) && length < len(text) && isWordByte(text[length]) {
				length++
			}
			all = append(all, token{text: strings.ToLower(text[:length])})
		}
		text = text[length:]
	}
	return all
}

// upTo returns the text from a position to the closing mark, and the position after that mark.
func upTo(text string, from int, closing string) (content string, end int) {
	content, rest, _ := strings.Cut(text[from:], closing)
	return content, len(text) - len(rest)
}

// endOfString takes a doubled quote for the end of one string and the beginning of the next.
func endOfString(text string, hasEscapes bool) int {
	for i := 1; i < len(text); i++ {
		if text[i] == text[0] {
			return i + 1
		} else if hasEscapes && text[i] == '\\' {
			i++
		}
	}
	return len(text)
}

func isWordByte(c byte) bool {
	return c == '_' || c == '$' || c >= 0x80 || '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z'
}
