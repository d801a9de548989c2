// Warnings that would otherwise come with every event or call.

const MOST_SUBJECTS = 10_000;
/** @type {WeakMap<object, Set<string>>} */
const byStore = new WeakMap();

/** @param {object} store @param {import("../index.cjs").Log} log @param {string} text */
function warnOnce(store, log, text) {
  const warned = byStore.get(store) ?? new Set();
  if (warned.has(text)) return;
  if (warned.size >= MOST_SUBJECTS) warned.clear();
  byStore.set(store, warned.add(text));
  log.warn(`concordat: ${text}`);
}

exports.warnOnce = warnOnce;
