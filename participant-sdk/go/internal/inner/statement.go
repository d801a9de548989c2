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
	HidesSetting   bool // it may change a setting locally, and does not show the name
	HidesScope     bool // it computes whether a setting in Local is local
	Notifies       bool
	hasQuery       bool
}

// readsSnapshot is false for MySQL's SET @id = LAST_INSERT_ID(), although the effect of any function is unknown.
func (s Statement) readsSnapshot() bool { return s.Effect == Unknown && s.hasQuery }

const longestConstant = 16 // tokens, with its cast

var (
	rowWrites   = []string{"insert", "update", "delete", "merge"}
	otherWrites = []string{"replace", "notify", "load", "truncate", "create", "alter", "drop", "grant", "revoke"}
	quietWords  = []string{"set", "reset", "show", "savepoint", "release", "rollback"}
	trueWords   = []string{"true", "t", "on", "yes", "y", "1"}
	falseWords  = []string{"false", "f", "off", "no", "n", "0"}
	notRestored = []string{"all", "transaction_isolation", "transaction_read_only", "transaction_deferrable"}
	rowLock     = regexp.MustCompile(`^(for (update |share |no key|key share)|lock in share)`)
	settingName = regexp.MustCompile(`^[\pL_][\pL\w$]*(\.[\pL\w$]+)*$`)
	dollarQuote = regexp.MustCompile(`^\$([\pL_][\pL\w]*)?\$`)
	// MySQL runs the content of a comment that begins like this.
	executableComment = regexp.MustCompile(`^/\*M?!\d*`)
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

func (t tokens) has(word string) bool { return slices.Contains(t, token{text: word}) }

// Read describes a text, which may have several statements. Backslashes escape in MySQL's strings.
func Read(text string, values []any, isMySQL bool) (s Statement) {
	all := split(text, isMySQL)
	for begin := 0; begin < len(all); {
		end := begin
		for end < len(all) && all.at(end) != ";" {
			end++
		}
		s.add(all[begin:end], values, isMySQL)
		begin = end + 1
	}
	return s
}

func (s *Statement) add(t tokens, values []any, isMySQL bool) {
	for t.at(0) == "(" {
		t = t[1:]
	}
	switch first := t.at(0); {
	case len(t) == 0:
		return
	case t.writes():
		s.Effect = Writes
	case first == "lock":
		s.Effect, s.LocksTable = max(s.Effect, Locks), true
	case !slices.Contains(quietWords, first):
		s.Effect, s.hasQuery = max(s.Effect, Unknown), true
	case isMySQL && first == "set" && t.has("("):
		s.Effect = max(s.Effect, Unknown)
	}
	if !isMySQL {
		s.addSet(t)
	}
	s.addCalls(t, values)
	s.Notifies = s.Notifies || t.at(0) == "notify"
	for i, one := range t {
		switch word, next := t.at(i), t.at(i+1); {
		case one.isString && t.at(0) == "do" && !isMySQL:
			s.addBlock(split(one.text, false))
		case t.at(0) == "with" && (t.at(i-1) == "(" || t.at(i-1) == ")") &&
			slices.Contains(rowWrites, word) && i+1 < len(t) && (next == "" || isWordByte(next[0])):
			s.Effect = Writes
		case (word == "for" || word == "lock") && rowLock.MatchString(word+" "+next+" "+t.at(i+2)):
			s.Effect = max(s.Effect, Locks)
		}
	}
}

func (t tokens) writes() bool {
	first := t.at(0)
	if first == "copy" {
		return t.at(1) != "(" && t.has("from")
	}
	if first == "set" && t.at(1) == "statement" { // MariaDB runs the statement after FOR
		first = t.at(slices.Index(t, token{text: "for"}) + 1)
	}
	return slices.Contains(rowWrites, first) || slices.Contains(otherWrites, first)
}

// addBlock finds the settings and the calls in the body of a DO.
func (s *Statement) addBlock(t tokens) {
	s.addCalls(t, nil)
	for i := range t {
		if slices.Contains([]string{";", "begin", "then", "else", "loop"}, t.at(i-1)) {
			s.addSet(t[i:])
		}
		if t[i].isString {
			s.addDynamic(t[i].text)
		}
	}
}

// addDynamic reads a string that EXECUTE may run. It may also be a mere message, so only local settings count.
func (s *Statement) addDynamic(text string) {
	var dynamic Statement
	t := split(text, false)
	dynamic.addCalls(t, nil)
	for i := range t {
		if i == 0 || t.at(i-1) == ";" {
			dynamic.addSet(t[i:])
		}
	}
	s.Local = append(s.Local, dynamic.Local...)
	s.HidesSetting = s.HidesSetting || dynamic.HidesSetting && strings.HasPrefix(strings.ToLower(text), "set local ")
}

func (s *Statement) addCalls(t tokens, values []any) {
	var open [][]int // for each open bracket, where its arguments start
	for i := range t {
		switch mark, last := t.at(i), len(open)-1; {
		case mark == "(" || mark == "[":
			s.addFunction(t.at(i - 1))
			open = append(open, []int{i + 1})
		case last < 0:
		case mark == ",":
			open[last] = append(open[last], i+1)
		case mark == ")" || mark == "]":
			if starts := open[last]; len(starts) == 3 && t.at(starts[0]-2) == "set_config" {
				s.addSetConfig(valueOf(t[starts[0]:starts[1]-1], values), valueOf(t[starts[2]:i], values))
			}
			open = open[:last]
		}
	}
}

func (s *Statement) addFunction(name string) {
	switch {
	case name == "pg_notify":
		s.Effect, s.Notifies = Writes, true
	case strings.HasPrefix(name, "pg_advisory_xact_lock"), strings.HasPrefix(name, "pg_try_advisory_xact_lock"):
		s.Effect = max(s.Effect, Locks)
	case strings.HasPrefix(name, "pg_advisory_unlock"), name == "release_lock", name == "release_all_locks":
		s.Unlocks = true
	}
}

func (s *Statement) addSet(t tokens) {
	if t.at(0) != "set" && t.at(0) != "reset" {
		return
	}
	isLocal, i := t.at(1) == "local" && t.at(2) != ".", 1
	if isLocal || t.at(1) == "session" && t.at(2) != "authorization" && t.at(2) != "." {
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
	case "names":
		s.addName("client_encoding", isLocal)
	case "schema":
		s.addName("search_path", isLocal)
	default:
		s.addName(name, isLocal)
	}
}

func (s *Statement) addSetConfig(name, scope string) {
	isLocal := !slices.Contains(falseWords, scope)
	s.HidesScope = s.HidesScope || isLocal && !slices.Contains(trueWords, scope)
	s.addName(name, isLocal)
}

// valueOf returns an argument that is a constant or a parameter, with or without a cast, and otherwise "".
func valueOf(t tokens, values []any) string {
	if t.at(0) == "cast" && t.at(1) == "(" {
		t = t[2:]
	}
	isCast := (t.at(1) == ":" || t.at(1) == "as") && len(t) <= longestConstant &&
		!slices.ContainsFunc([]string{"|", "=", "<", ">"}, t.has)
	if len(t) != 1 && !isCast {
		return ""
	}
	number, err := strconv.Atoi(strings.TrimPrefix(t.at(0), "$"))
	if err == nil && t.at(0)[0] == '$' && number >= 1 && number <= len(values) {
		return strings.ToLower(fmt.Sprint(values[number-1]))
	}
	if t[0].isString || slices.Contains([]string{"true", "false", "1", "0"}, t[0].text) {
		return strings.ToLower(t[0].text)
	}
	return ""
}

func (s *Statement) addName(name string, isLocal bool) {
	switch {
	case slices.Contains(notRestored, name):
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
		case isMySQL && (c == '#' || strings.HasPrefix(text, "--") && (len(text) == 2 || text[2] <= ' ')):
			_, length = upTo(text, 1, "\n")
		case !isMySQL && strings.HasPrefix(text, "--"):
			for length < len(text) && text[length] != '\n' && text[length] != '\r' {
				length++
			}
		case isMySQL && c == '/' && executableComment.MatchString(text):
			length = len(executableComment.FindString(text))
		case isMySQL && strings.HasPrefix(text, "*/") && !strings.HasPrefix(text, "*/*"):
			length = 2
		case strings.HasPrefix(text, "/*"):
			length = endOfComment(text, !isMySQL)
		case c == '\'', c == '"' && isMySQL, c|0x20 == 'e' && strings.HasPrefix(text[1:], "'"):
			text = strings.TrimLeft(text, "eE")
			length = endOfString(text, isMySQL || c != text[0])
			content := strings.TrimSuffix(text[1:length], text[:1])
			all = append(all, token{strings.ReplaceAll(content, "''", "'"), true})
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

func endOfComment(text string, nests bool) int {
	end := 2
	for depth := 1; depth > 0 && end < len(text); end++ {
		if strings.HasPrefix(text[end:], "*/") {
			depth, end = depth-1, end+1
		} else if nests && strings.HasPrefix(text[end:], "/*") {
			depth, end = depth+1, end+1
		}
	}
	return end
}

// endOfString returns the position after the closing quote. A doubled quote belongs to the string.
func endOfString(text string, hasEscapes bool) int {
	for i := 1; i < len(text); i++ {
		if text[i] == text[0] && !strings.HasPrefix(text[i+1:], text[:1]) {
			return i + 1
		} else if text[i] == text[0] || hasEscapes && text[i] == '\\' {
			i++
		}
	}
	return len(text)
}

func isWordByte(c byte) bool {
	return c == '_' || c == '$' || c >= 0x80 || '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z'
}
