// Prints what the Go library reads from each statement. ../../test_statement_readers.py describes the format.
package main

import (
	"fmt"
	"io"
	"log"
	"os"
	"strings"

	"example.org/concordat.git/participant-sdk/go/internal/inner"
)

func main() {
	input, err := io.ReadAll(os.Stdin)
	if err != nil {
		log.Fatal(err)
	}
	for record := range strings.SplitSeq(string(input), "\x1e") {
		fields := strings.Split(record, "\x1f")
		var values []any
		for _, value := range fields[2:] {
			values = append(values, value)
		}
		read := inner.Read(fields[1], values, fields[0] == "mysql")
		facts := []string{"none", "unknown", "locks", "writes"}[read.Effect]
		for _, name := range read.Local {
			facts += " local:" + name
		}
		for _, name := range read.Session {
			facts += " session:" + name
		}
		for flag, isSet := range map[string]bool{
			"hides_setting": read.HidesSetting, "unlocks": read.Unlocks,
			"notifies": read.Notifies, "locks_table": read.LocksTable,
		} {
			if isSet {
				facts += " " + flag
			}
		}
		fmt.Println(facts)
	}
}
