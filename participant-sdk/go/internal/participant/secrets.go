package participant

import (
	"crypto/subtle"
	"errors"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
)

// SecretHeader carries the secret that the cluster has drawn for a participant.
const SecretHeader = "Concordat-Secret"

const maxDrawnSecrets = 256 // of one registration

// ErrNeedsSecretFile is the problem of a service that cannot get a secret from its cluster.
var ErrNeedsSecretFile = errors.New("the service does not register itself, so it needs Options.SecretFile: " +
	"set participants.secret_file on the nodes, and derive the service's file from it with " +
	"`concordat participant secret NAME --group-secret-file FILE`. Or set URL and Coordinators")

// ReadSecrets reads the file each time, so that a secret can be replaced without a restart. The name may be empty.
func ReadSecrets(file string) ([]string, error) {
	if file == "" {
		return nil, nil
	}
	text, err := os.ReadFile(file)
	return strings.Fields(string(text)), err
}

// Authenticate returns nil if a request comes from a coordinator. With a file, only the secrets in that file count.
// Otherwise the secrets of the registrations do.
func Authenticate(header http.Header, file string, registrations []*Registration) error {
	secrets, err := ReadSecrets(file)
	if err != nil {
		return err
	}
	shown, prefix := header.Get("Authorization"), "Bearer "
	if file == "" {
		shown, prefix = header.Get(SecretHeader), ""
		for _, one := range registrations {
			secrets = append(secrets, one.secrets.all()...)
		}
		if len(secrets) == 0 {
			return Later(UnavailableDelay, "the service has no secret from its cluster yet, and no Options.SecretFile")
		}
	}
	matches := 0
	for _, secret := range secrets {
		matches |= subtle.ConstantTimeCompare([]byte(prefix+secret), []byte(shown))
	}
	if matches == 0 {
		return HTTPError{Status: http.StatusUnauthorized, Reason: "the secret is missing or wrong"}
	}
	return nil
}

// drawnSecrets holds the secrets of one registration, one for each shard. One goroutine calls take, and any may read.
type drawnSecrets struct{ list atomic.Pointer[[]string] }

func (d *drawnSecrets) all() []string {
	if list := d.list.Load(); list != nil {
		return *list
	}
	return nil
}

// take stores the secrets of a node's answer. A failure only adds to the list, because a shard may be down.
func (d *drawnSecrets) take(secrets []string, isSuccess bool) {
	secrets = slices.DeleteFunc(secrets, func(secret string) bool { return secret == "" })
	if len(secrets) == 0 {
		return
	}
	for _, earlier := range d.all() {
		if !isSuccess && len(secrets) < maxDrawnSecrets && !slices.Contains(secrets, earlier) {
			secrets = append(secrets, earlier)
		}
	}
	d.list.Store(&secrets)
}
