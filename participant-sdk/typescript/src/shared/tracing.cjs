// W3C trace context, and spans if the application has set up OpenTelemetry.
const { currentContext, currentPart } = require("./context.cjs");

/** @import { Attributes } from "@opentelemetry/api" */

const REGISTERED_API = Symbol.for("opentelemetry.js.api.1");
const SUPPRESS_TRACING = Symbol.for("OpenTelemetry SDK Context Key SUPPRESS_TRACING");
const TRACEPARENT = /^[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}$/;

/** @type {typeof import("@opentelemetry/api") | null | undefined} */
let loaded;

/** Returns OpenTelemetry's API once the application has registered it. */
function openTelemetry() {
  if (loaded === undefined && REGISTERED_API in globalThis) {
    try {
      loaded = require("@opentelemetry/api");
    } catch {
      loaded = null; // only another package can reach it
    }
  }
  return loaded;
}

/** Returns the headers of the active span, or else those of the incoming call. */
function traceHeaders() {
  const api = openTelemetry();
  const span = api?.trace.getActiveSpan()?.spanContext();
  if (span && api?.isSpanContextValid(span)) {
    const flags = span.traceFlags.toString(16).padStart(2, "0");
    return headersOf(`00-${span.traceId}-${span.spanId}-${flags}`, span.traceState?.serialize());
  }
  const call = currentPart() ?? currentContext()?.branch;
  return headersOf(call?.header("traceparent"), call?.header("tracestate"));
}

/** Returns the headers for a call of the application. OpenTelemetry's instrumentation would add them a second time. */
const forwardedTrace = () => (openTelemetry() ? {} : traceHeaders());

/** @param {string} [traceparent] @param {string} [tracestate] @returns {Record<string, string>} */
const headersOf = (traceparent = "", tracestate) =>
  TRACEPARENT.test(traceparent) ? { traceparent, ...(tracestate && { tracestate }) } : {};

/**
 * Runs the task in a span. Its parent is the active span, or else the one that `headers` name.
 * @template T
 * @param {string} name
 * @param {Attributes} attributes
 * @param {object} headers
 * @param {() => Promise<T>} task
 * @returns {Promise<T>}
 */
function inSpan(name, attributes, headers, task) {
  const api = openTelemetry();
  if (!api) return task();
  const active = api.context.active();
  const parent = api.trace.getSpan(active) ? active : api.propagation.extract(active, headers);
  return api.trace.getTracer("concordat").startActiveSpan(name, { attributes }, parent, async (span) => {
    try {
      return await task();
    } catch (error) {
      span.setStatus({ code: api.SpanStatusCode.ERROR, message: /** @type {Error} */ (error)?.message });
      throw error;
    } finally {
      span.end();
    }
  });
}

/** Keeps instrumentations from starting a trace for each poll. @template T @param {() => T} task @returns {T} */
function untraced(task) {
  const api = openTelemetry();
  return api ? api.context.with(api.ROOT_CONTEXT.setValue(SUPPRESS_TRACING, true), task) : task();
}

exports.forwardedTrace = forwardedTrace;
exports.inSpan = inSpan;
exports.traceHeaders = traceHeaders;
exports.untraced = untraced;
