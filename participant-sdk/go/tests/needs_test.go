package tests

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// needed returns an environment variable, and skips the test if it is not set.
func needed(t *testing.T, name, meaning string) string {
	t.Helper()
	value := os.Getenv(name)
	if value == "" {
		t.Skipf("set %s to %s", name, meaning)
	}
	return value
}

func databaseURL(t *testing.T) string {
	return needed(t, "DATABASE_URL", "a PostgreSQL database with Concordat's schema")
}

func mysqlLogin(t *testing.T, name string) string {
	return needed(t, name, "a MySQL database, as tests/languages/test_go_servers.py does")
}

func mysqlDSN(t *testing.T) string { return mysqlLogin(t, "MYSQL_DSN") }

// limitedDSN has a user who may only use the database of mysqlDSN.
func limitedDSN(t *testing.T) string { return mysqlLogin(t, "LIMITED_DSN") }

func needsNode(t *testing.T) { needed(t, "CONCORDATD", "the path of a built concordatd") }

// exampleProgram returns the path of an example. It compiles the example unless EXAMPLES names a folder that has it.
func exampleProgram(t *testing.T, name string) string {
	folder := os.Getenv("EXAMPLES")
	if folder == "" {
		folder = t.TempDir()
		build := exec.Command("go", "build", "-C", "../examples", "-buildvcs=false", "-o", folder, "./"+name)
		build.Stderr = os.Stderr
		must(t, build.Run())
	}
	return filepath.Join(folder, name)
}
