package tests

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	concordat "example.org/concordat.git/participant-sdk/go"
)

func TestOuterMiddlewareSeesThePatternOfAnOrdinaryRequest(t *testing.T) {
	router, request := http.NewServeMux(), httptest.NewRequest(http.MethodGet, "/orders/17", nil)
	router.Handle("GET /orders/{id}", http.NotFoundHandler())
	newJoiner(t).Join(concordat.Endpoints{})(router).ServeHTTP(httptest.NewRecorder(), request)
	equal(t, request.Pattern, "GET /orders/{id}")
}

func TestAnOrdinaryUploadLeavesNoTemporaryFile(t *testing.T) {
	folder := t.TempDir()
	t.Setenv("TMPDIR", folder)
	server := httptest.NewServer(newJoiner(t).Join(concordat.Endpoints{})(
		http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
			if request.ParseMultipartForm(1) == nil {
				response.WriteHeader(http.StatusCreated)
			}
		})))
	const form = "--b\r\nContent-Disposition: form-data; name=scan; filename=scan.txt\r\n\r\nan invoice\r\n--b--\r\n"
	response, err := http.Post(server.URL, "multipart/form-data; boundary=b", strings.NewReader(form))
	must(t, err)
	must(t, response.Body.Close())
	server.Close() // waits until the server has finished the request
	left, err := os.ReadDir(folder)
	must(t, err)
	equal(t, []int{response.StatusCode, len(left)}, []int{http.StatusCreated, 0})
}
