// Command checker says whether histories of clients are linearizable. Each file holds one operation a line, as
// tests/fault/linearizability/history.py writes them. Exit status 1: a transaction has no possible order; it is printed.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"sort"
	"time"

	"github.com/anishathalye/porcupine"
)

// Histories of one transaction are short: who needs longer has met a flaw of the model.
const patience = time.Minute

type operation struct {
	Xid    string  `json:"xid"`
	Client int     `json:"client"`
	Call   int64   `json:"call"`
	Return int64   `json:"return"`
	Asked  request `json:"asked"`
	Heard  answer  `json:"heard"`
}

func read(path string) (map[string][]operation, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	histories := map[string][]operation{}
	lines := bufio.NewScanner(file)
	for lines.Scan() {
		var one operation
		if err := json.Unmarshal(lines.Bytes(), &one); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		histories[one.Xid] = append(histories[one.Xid], one)
	}
	return histories, lines.Err()
}

// check compares the operations on one transaction with the model.
func check(history []operation) porcupine.CheckResult {
	operations := make([]porcupine.Operation, 0, len(history))
	add := func(one operation, asked request, heard answer, end int64) {
		operations = append(operations, porcupine.Operation{
			ClientId: one.Client, Input: asked, Call: one.Call, Output: heard, Return: end})
	}
	for _, one := range history {
		switch {
		case one.Heard.Kind == "unknown":
			add(one, one.Asked, one.Heard, math.MaxInt64) // it can still take effect
		case one.Heard.Kind == "seen" && one.Asked.Kind != "get":
			// The request takes effect at one moment, and the transaction is seen at a later one.
			add(one, one.Asked, answer{Kind: "accepted"}, one.Return)
			add(one, request{Kind: "get"}, one.Heard, one.Return)
		default:
			add(one, one.Asked, one.Heard, one.Return)
		}
	}
	return porcupine.CheckOperationsTimeout(model(), operations, patience)
}

func report(xid string, history []operation, result porcupine.CheckResult) {
	fmt.Printf("%s: %s\n", xid, result)
	sort.Slice(history, func(i, j int) bool { return history[i].Call < history[j].Call })
	for _, one := range history {
		milliseconds := func(at int64) float64 { return float64(at-history[0].Call) / 1e6 }
		fmt.Printf("  %9.3f to %9.3f ms, client %d: %s\n", milliseconds(one.Call), milliseconds(one.Return), one.Client,
			describe(one.Asked, one.Heard))
	}
}

func main() {
	transactions, operations, wrong := 0, 0, 0
	for _, path := range os.Args[1:] {
		histories, err := read(path)
		if err != nil {
			fmt.Fprintln(os.Stderr, "checker:", err)
			os.Exit(2)
		}
		for xid, history := range histories {
			transactions++
			operations += len(history)
			if result := check(history); result != porcupine.Ok {
				wrong++
				report(xid, history, result)
			}
		}
	}
	fmt.Printf("%d transactions, %d operations, %d without a possible order\n", transactions, operations, wrong)
	if wrong > 0 {
		os.Exit(1)
	}
}
