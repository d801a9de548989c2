// The metrics of docs/reference/metrics.md that apply to this library.

/** @import { Metric } from "../index.cjs" */

/** Name, help, and the first label with the values that start at 0. */
const DEFINITIONS = /** @type {const} */ ({
  votes: ["branch_votes_total", "Votes on branches.", ["vote"], ["yes", "no"]],
  outcomes: ["branch_outcomes_total", "Branches that have ended.", ["outcome"], ["committed", "aborted"]],
  notDone: [
    "branch_calls_not_done_total",
    "Calls of coordinators that were not carried out.",
    ["why"],
    ["refused", "later", "unknown", "overloaded"],
  ],
  recovered: [
    "branch_recovered_total",
    "Branches that recovery has ended.",
    ["by"],
    ["coordinator", "peers", "ballot"],
  ],
  inquiries: ["branch_inquiries_total", "Requests for the outcome of a branch in doubt.", [], []],
  ballots: ["branch_ballots_total", "Ballots that this participant has started.", [], []],
  alarms: ["branch_alarms_total", "Alarms that need an operator.", [], []],
  doubts: ["doubts_total", "Doubts that work does what it would do alone.", ["kind"], []],
  inDoubt: ["branches_in_doubt", "Prepared branches that wait for their outcome.", [], []],
  oldestInDoubt: ["branch_oldest_in_doubt_seconds", "Age of the oldest branch in doubt.", [], []],
  cleanUpBehind: ["clean_up_behind_seconds", "How long clean-up has been failing or working off a backlog.", [], []],
  records: ["inbox_records_total", "Kafka records.", ["consumer", "result"], []],
  rewinds: ["inbox_rewinds_total", "Partitions that were read again after lost commits.", ["consumer"], []],
  idConflicts: [
    "inbox_id_conflicts_total",
    "Skipped records that differ from an earlier one with their id.",
    ["consumer"],
    [],
  ],
  parked: ["inbox_parked_records", "Parked records that wait for an operator.", ["consumer"], []],
  blocked: ["inbox_blocked_seconds", "For how long a partition has been failing.", ["consumer"], []],
  lost: ["inbox_lost_offsets", "Offsets that Kafka deleted before they were read.", ["consumer"], []],
  batches: ["inbox_batches_total", "Transactions that the inbox has committed.", ["consumer"], []],
});

/** @typedef {keyof typeof DEFINITIONS} Key */

class Metrics {
  /** Values by metric, and by the JSON text of their label values. @type {Map<string, Map<string, number>>} */
  #values = new Map();

  constructor() {
    for (const [key, [, , labels, initial]] of Object.entries(DEFINITIONS)) {
      const series = labels.length === 0 ? [[]] : initial.map((value) => [value]);
      this.#values.set(key, new Map(series.map((values) => [JSON.stringify(values), 0])));
    }
  }

  /** @param {Key} key @param {string[]} labels */
  count(key, ...labels) {
    const [values, series] = [this.#values.get(key), JSON.stringify(labels)];
    values?.set(series, (values.get(series) ?? 0) + 1);
  }

  /** @param {Key} key @param {number} value @param {string[]} labels */
  set(key, value, ...labels) {
    this.#values.get(key)?.set(JSON.stringify(labels), value);
  }

  /** @returns {Metric[]} */
  collect() {
    return Object.entries(DEFINITIONS).map(([key, [name, help, labelNames]]) => ({
      name: `concordat_${name}`,
      help,
      type: name.endsWith("_total") ? "counter" : "gauge",
      labelNames: [...labelNames],
      samples: [...(this.#values.get(key) ?? [])].map(([series, value]) => ({
        labels: Object.fromEntries(labelNames.map((label, index) => [label, JSON.parse(series)[index]])),
        value,
      })),
    }));
  }
}

/** @param {Metric[]} metrics */
function prometheusText(metrics) {
  const lines = metrics.flatMap(({ name, help, type, samples }) => [
    `# HELP ${name} ${help}`,
    `# TYPE ${name} ${type}`,
    ...samples.map(({ labels, value }) => {
      const pairs = Object.entries(labels).map(([label, text]) => `${label}=${JSON.stringify(text)}`);
      return `${name}${pairs.length > 0 ? `{${pairs.join(",")}}` : ""} ${value}`;
    }),
  ]);
  return `${lines.join("\n")}\n`;
}

/** @type {WeakMap<object, Metrics>} */
const byStore = new WeakMap();

/** Participants and consumers on one store share their metrics. @param {object} store */
function metricsOf(store) {
  const metrics = byStore.get(store) ?? new Metrics();
  byStore.set(store, metrics);
  return metrics;
}

exports.Metrics = Metrics;
exports.metricsOf = metricsOf;
exports.prometheusText = prometheusText;
