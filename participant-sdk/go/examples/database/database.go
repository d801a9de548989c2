// Package database configures pgx so that it notices a server whose machine has vanished.
package database

import (
	"log"
	"net"
	"os"
	"runtime"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

const tcpUserTimeout = 18 // TCP_USER_TIMEOUT of Linux, in milliseconds

// Config reads DATABASE_URL, whose options docs/operating/silent-machines.md explains. It adds what no URL can say:
// give up a server that has acknowledged nothing for 10 seconds. A slow statement goes on.
func Config() *pgxpool.Config {
	config, err := pgxpool.ParseConfig(os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	probes := net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 3}
	config.ConnConfig.DialFunc = (&net.Dialer{KeepAliveConfig: probes, Control: limitRetransmissions}).DialContext
	return config
}

// limitRetransmissions is needed because TCP sends no keepalives while data waits for its acknowledgement.
func limitRetransmissions(network, _ string, conn syscall.RawConn) error {
	if runtime.GOOS != "linux" || network == "unix" {
		return nil
	}
	return conn.Control(func(socket uintptr) { setOption(syscall.SetsockoptInt, socket, tcpUserTimeout, 10_000) })
}

// setOption is generic because Windows has another type for sockets.
func setOption[Socket ~int | ~uintptr](set func(Socket, int, int, int) error, socket uintptr, option, value int) {
	_ = set(Socket(socket), syscall.IPPROTO_TCP, option, value) // a sandbox may lack the option
}
