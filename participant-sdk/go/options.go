package concordat

import (
	"cmp"
	"crypto/tls"
	"log/slog"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/joining"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// Options configures [Participants]. Every field is optional.
type Options struct {
	// Coordinators has the base URLs of all nodes, separated by commas.
	Coordinators string
	// Groups lists all groups, in place of Coordinators, for a service that takes part in several.
	Groups []Group
	// URL is the base URL at which coordinators and other participants reach this service. If it is set, the service
	// registers its participants.
	URL string
	// InstanceURL is the base URL at which the other replicas of the service reach this process, such as
	// "http://10.0.3.7:8080". With it a joined transaction may call the service several times. It needs SecretFile.
	InstanceURL string
	// SecretFile names a file with the output of `concordat participant secret NAME`, one secret a line. Without it,
	// the service gets a secret from its cluster when it registers. So a service without URL needs the file.
	SecretFile string
	// Token authenticates the service at coordinators that have an access file.
	Token string
	// TokenFile names a file whose token takes the place of Token. A change counts within a second.
	TokenFile string
	// TLS configures connections to coordinators and participants with https:// URLs.
	TLS *tls.Config
	// MaxPrepares limits the functions that run at the same time. The default is 8. The limit is at most the size of
	// the pool less 2. A transaction for whose rows these functions wait may exceed a limit above 1.
	MaxPrepares int
	// MaxQueued limits the calls that wait for one of these places. They wait until no place has come free for 500 ms,
	// and at most 5 s. Further calls wait up to 30 ms. The default is 1024. A negative value means 0.
	MaxQueued int
	// Batches lets coordinators send several calls in one request, which saves processor time under load. The context
	// of such a call has no values of the HTTP request.
	Batches bool
	// Grace is the time after which the service asks for the outcome of a prepared branch. The default is 5 s.
	Grace time.Duration
	// Log receives warnings and errors. The default is slog.Default().
	Log *slog.Logger
	// PoolTimeout limits the wait for a connection of the application's pool. The coordinator then repeats its call.
	// The default is 3 s.
	PoolTimeout time.Duration
	// StopTimeout limits the wait of Stop. The default is 10 s. With a negative value Stop does not wait.
	StopTimeout time.Duration
	// Propagator connects the service to the application's tracer. See [OpenTelemetry].
	Propagator Propagator
	// Name is the participant under which the service joins transactions. It matches [a-z0-9-]{1,63}.
	// [Participants.Join] and [Participants.Transaction] need it, and also Coordinators.
	Name string
	// NoPreparedTransactions is for a service with only sagas and reservations. It then needs neither PostgreSQL's
	// max_prepared_transactions nor MySQL's XA. Other prepares get a no, and the service cannot join transactions.
	NoPreparedTransactions bool
	// IgnoredTables lists the tables on MySQL that are not InnoDB and that no branch writes. Any other such table is a
	// problem for readiness.
	IgnoredTables []string
	// Strict has no effect: each violation is an error.
	Strict bool
	// RefusePoolWrites has no effect: a write through the pool always needs [Outside].
	RefusePoolWrites bool
	// MaxPayloadBytes limits the payload of an event. The default is 900,000, which suits a default relay.
	MaxPayloadBytes int
	// Metadata lists the keys of a transaction's metadata that the functions get from [ActiveBranch.Metadata].
	Metadata []string
	// Settings has local settings of PostgreSQL for the functions, with the key of each value: {"app.tenant": "tenant"}.
	// These keys count as Metadata. Work without such a value is refused.
	Settings map[string]string
}

// prepares returns how many transactions the service may prepare at the same time.
func (o Options) prepares() int {
	if o.NoPreparedTransactions {
		return 0
	}
	return o.MaxPrepares
}

// allGroups returns Groups, or else Coordinators as a group without a name. Recovery reads only Coordinators, so with
// Groups it asks only the nodes that a branch names.
func (o Options) allGroups() groupList {
	if len(o.Groups) > 0 {
		return o.Groups
	}
	return groupList{{Coordinators: o.Coordinators}}
}

func (o Options) facts() participant.ServiceFacts {
	return participant.ServiceFacts{
		Library: "go", Strict: true, HasSecret: true, Groups: len(o.allGroups()),
	}
}

func (o Options) checkGroups() {
	if len(o.Groups) == 0 {
		return
	} else if len(shared.URLsOf(o.Coordinators)) > 0 {
		panic("concordat: set either Coordinators or Groups, not both")
	} else if err := groupList(o.Groups).check(); err != nil {
		panic("concordat: " + err.Error())
	}
}

func (o Options) checkInstanceURL() {
	switch {
	case o.InstanceURL == "":
	case !joining.IsOwner(o.InstanceURL):
		panic("concordat: InstanceURL must be http:// or https:// with a host and perhaps a port, " +
			"and have no path, query or user")
	case ipOf(o.InstanceURL).IsUnspecified():
		panic("concordat: other replicas cannot call the wildcard address " + o.InstanceURL +
			": set InstanceURL to an address of this process")
	case o.SecretFile == "":
		panic("concordat: InstanceURL needs a secret to sign tickets: set SecretFile")
	}
}

func (o Options) withDefaults(connections int) Options {
	o.InstanceURL = strings.TrimSuffix(o.InstanceURL, "/")
	o.MaxPrepares = cmp.Or(o.MaxPrepares, 8)
	if connections > 0 {
		o.MaxPrepares = max(1, min(o.MaxPrepares, connections-2))
	}
	keys := slices.AppendSeq(slices.Clone(o.Metadata), maps.Values(o.Settings))
	slices.Sort(keys)
	o.Metadata = slices.Compact(keys)
	o.MaxQueued = cmp.Or(o.MaxQueued, 1024)
	o.MaxPayloadBytes = cmp.Or(o.MaxPayloadBytes, 900_000)
	o.Grace = cmp.Or(o.Grace, 5*time.Second)
	o.Log = cmp.Or(o.Log, slog.Default())
	o.PoolTimeout = cmp.Or(o.PoolTimeout, 3*time.Second)
	o.StopTimeout = cmp.Or(o.StopTimeout, 10*time.Second)
	return o
}

// ipOf is nil for a name other than localhost.
func ipOf(address string) net.IP {
	parts, err := url.Parse(address)
	if err != nil {
		return nil
	} else if parts.Hostname() == "localhost" {
		return net.IPv6loopback
	}
	return net.ParseIP(parts.Hostname())
}

// isUncallable is true for a URL with 0.0.0.0 or [::], unless all coordinators run on this machine.
func isUncallable(options Options) bool {
	isRemote := func(address string) bool { return !ipOf(address).IsLoopback() && !ipOf(address).IsUnspecified() }
	hasRemote := func(group Group) bool { return slices.ContainsFunc(shared.URLsOf(group.Coordinators), isRemote) }
	return ipOf(options.URL).IsUnspecified() && slices.ContainsFunc(options.allGroups(), hasRemote)
}
