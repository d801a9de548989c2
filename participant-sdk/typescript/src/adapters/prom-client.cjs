// Shows the metrics of a service in a registry of prom-client.
const { Counter, Gauge, register } = require("prom-client");

/** @type {typeof import("./prom-client.cjs").registerMetrics} */
function registerMetrics(service, registry = register) {
  for (const { name, help, type, labelNames } of service.collectMetrics()) {
    const collect = () => {
      metric.reset();
      const samples = service.collectMetrics().find((one) => one.name === name)?.samples ?? [];
      for (const { labels, value } of samples) metric.inc(labels, value);
    };
    const options = { name, help, labelNames, registers: [registry], collect };
    /** @type {Pick<import("prom-client").Counter, "reset" | "inc">} */
    const metric = type === "counter" ? new Counter(options) : new Gauge(options);
  }
}

module.exports = { registerMetrics };
