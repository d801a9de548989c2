package adapters

import "context"

const poolerRounds = 8 // a busy pooler does not always reuse the last session

// SharesPooler is true if decisions and requests reach the same process of PostgreSQL, which happens only through one
// pool of a pooler. If decisions borrow their connections, one of the lender stands for the requests.
func SharesPooler(ctx context.Context, decide, request QueryFunc, lender *Lender) bool {
	if lender != nil {
		conn, err := lender.borrow(ctx)
		if err != nil {
			return false
		}
		defer conn.release(false)
		request = conn.query
	}
	const session = "SELECT pg_backend_pid()::text"
	ofRequests := map[string]bool{}
	for range poolerRounds {
		var one, other string
		if request(ctx, &one, session) != nil || decide(ctx, &other, session) != nil {
			return false
		}
		if ofRequests[one] = true; ofRequests[other] {
			return true
		}
	}
	return false
}
