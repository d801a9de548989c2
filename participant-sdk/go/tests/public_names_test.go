package tests

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	libraryFolder = ".."
	namesFile     = libraryFolder + "/public-names.txt"
)

var (
	privateType   = regexp.MustCompile(`\b(internal\.|concordat\w*\.[a-z])\w*`)
	parameterName = regexp.MustCompile(`(\(|, )[a-z_]\w* `)
)

// This command adds new names: CONCORDAT_UPDATE_NAMES=1 go test -C participant-sdk/go/tests -run PublicNames
func TestPublicNamesAreThoseOfTheList(t *testing.T) {
	text, err := os.ReadFile(namesFile)
	must(t, err)
	listed, offered := slices.Collect(strings.Lines(string(text))), publicNames(t)
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(listed, offered))))
	if os.Getenv("CONCORDAT_UPDATE_NAMES") == "1" {
		must(t, os.WriteFile(namesFile, []byte(strings.Join(all, "")), 0o644))
		listed = all
	}
	for _, line := range all {
		if !slices.Contains(offered, line) {
			t.Error("programs may use this name, so restore it: " + line)
		} else if !slices.Contains(listed, line) {
			t.Error("make this name private, or add it with CONCORDAT_UPDATE_NAMES=1: " + line)
		}
	}
}

// publicNames reads the compiler's export data of each package that a program can import.
func publicNames(t *testing.T) (lines []string) {
	list := exec.Command("go", "list", "-C", libraryFolder+"/franz", "-export", "-f", "{{.ImportPath}} {{.Export}}",
		"example.org/concordat.git/participant-sdk/go/...")
	list.Stderr = os.Stderr
	packages, err := list.Output()
	must(t, err)
	for line := range strings.Lines(string(packages)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		if isInternal(path) {
			continue
		}
		lookup := func(string) (io.ReadCloser, error) { return os.Open(file) }
		found, err := importer.ForCompiler(token.NewFileSet(), "gc", lookup).Import(path)
		must(t, err)
		for _, name := range found.Scope().Names() {
			if token.IsExported(name) {
				for _, rest := range describeObject(found.Scope().Lookup(name)) {
					lines = append(lines, found.Name()+"."+name+rest+"\n")
				}
			}
		}
	}
	return lines
}

func isInternal(path string) bool { return strings.Contains(path, "/internal/") }

func describeObject(object types.Object) []string {
	switch object := object.(type) {
	case *types.Const:
		return []string{fmt.Sprintf(" const %s = %s", spell(object.Type()), object.Val().ExactString())}
	case *types.Var:
		return []string{" var " + spell(object.Type())}
	case *types.TypeName:
		return append(describeType(types.Unalias(object.Type())), describeMethods(object.Type())...)
	}
	return []string{" " + spell(object.Type())}
}

// describeType spells an interface out, because a further method would break the programs that implement it.
func describeType(named types.Type) []string {
	fields, isStruct := named.Underlying().(*types.Struct)
	if !isStruct {
		return []string{" type " + spell(named) + " " + spell(named.Underlying())}
	}
	lines := []string{" type " + spell(named) + " struct"}
	for field := range fields.Fields() {
		if field.Exported() || field.Embedded() {
			lines = append(lines, "."+field.Name()+" field "+spell(field.Type()))
		}
	}
	return lines
}

func describeMethods(named types.Type) (lines []string) {
	for method := range types.NewMethodSet(types.NewPointer(named)).Methods() {
		if name, kind := method.Obj().Name(), " method "; token.IsExported(name) {
			if types.NewMethodSet(named).Lookup(nil, name) == nil {
				kind = " pointer method "
			}
			lines = append(lines, "."+name+kind+spell(method.Type()))
		}
	}
	return lines
}

// spell omits the names on which no program depends: those of parameters and of private types.
func spell(spelled types.Type) string {
	text := types.TypeString(spelled, func(owner *types.Package) string {
		if isInternal(owner.Path()) {
			return "internal"
		}
		return owner.Name()
	})
	return parameterName.ReplaceAllString(privateType.ReplaceAllString(text, "private"), "$1")
}
