package concordat_test

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestSuite runs the tests in the folder "tests". They are a module of their own, so that the library does not depend
// on their database drivers, and the pattern ./... does not reach into another module.
func TestSuite(t *testing.T) {
	if _, err := os.Stat("tests/go.mod"); err != nil {
		t.Skip("the tests are in the repository, and not in the published module")
	}
	// Go reuses a result until something changes that this process has read, so read the inputs of the suite.
	for _, name := range []string{"DATABASE_URL", "CONCORDATD", "MYSQL_DSN"} {
		if os.Getenv(name) == "" {
			t.Logf("%s is not set, so the tests that need it are skipped", name)
		}
	}
	if err := filepath.WalkDir(".", func(_ string, _ fs.DirEntry, err error) error { return err }); err != nil {
		t.Fatal(err)
	}
	suite := exec.Command("go", "test", "-C", "tests", "-count=1", fmt.Sprintf("-v=%t", testing.Verbose()), ".")
	output, err := suite.CombinedOutput()
	t.Logf("\n%s", output)
	if err != nil {
		t.Fatal(err)
	}
}
