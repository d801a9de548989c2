package concordat

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
)

var labelEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// Metric is the current value of one time series. docs/reference/metrics.md explains the names.
type Metric struct {
	Name, Help string
	// IsCounter is false for a gauge.
	IsCounter bool
	Labels    map[string]string
	Value     float64
}

// Metrics returns the current values, for the application's own registry. It does not use the database.
func (p *Participants[Tx]) Metrics() (all []Metric) {
	for _, one := range p.protocol.metrics.Samples() {
		all = append(all, Metric(one))
	}
	return all
}

// ServeMetrics is a handler that answers with [Participants.Metrics] in the Prometheus text format.
func (p *Participants[Tx]) ServeMetrics(response http.ResponseWriter, _ *http.Request) {
	var text strings.Builder
	previous := ""
	for _, metric := range p.Metrics() {
		if metric.Name != previous {
			kind := "gauge"
			if metric.IsCounter {
				kind = "counter"
			}
			fmt.Fprintf(&text, "# HELP %s %s\n# TYPE %[1]s %[3]s\n", metric.Name, metric.Help, kind)
		}
		fmt.Fprintf(&text, "%s%s %v\n", metric.Name, formatLabels(metric.Labels), metric.Value)
		previous = metric.Name
	}
	response.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	_, _ = io.WriteString(response, text.String())
}

func formatLabels(labels map[string]string) string {
	if len(labels) == 0 {
		return ""
	}
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		pairs = append(pairs, name+`="`+labelEscaper.Replace(labels[name])+`"`)
	}
	return "{" + strings.Join(pairs, ",") + "}"
}
