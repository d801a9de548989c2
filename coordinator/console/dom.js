// Elements from data. Text can only become text.

import { t } from "./texts.js";
import { moment } from "./time.js";

/** The levels of severity are "bad", "warn" and "busy". @typedef {"bad" | "warn" | "busy" | "good" | "idle"} Tone */
/** @typedef {Node | string | number | null | undefined | false | Array<any>} Child */

const CIRCLE = "M8 1.5a6.5 6.5 0 1 0 .01 0z";
/** The outline of each icon, and the sign in it. */
const SHAPES = {
  bad: ["M5.3 1.5h5.4l3.8 3.8v5.4l-3.8 3.8H5.3l-3.8-3.8V5.3z", "M5.7 5.7l4.6 4.6m0-4.6l-4.6 4.6"],
  warn: ["M8 1.8l7 12.4H1z", "M8 6v3.4M8 12h0"],
  busy: [CIRCLE, "M8 4.8V8l2.2 1.5"],
  good: [CIRCLE, "M5 8.2l2.1 2.1L11 6"],
  idle: [CIRCLE, "M5.5 8h5"],
};

/** The keys of the disclosures that are open. @type {Set<string>} */
const opened = new Set();

/**
 * @param {string} tag
 * @param {Record<string, any>} [attributes] functions listen to the event of their name; false and null leave one out; `vars` has variables of CSS
 * @param {...Child} children
 * @returns {any} the element
 */
export function element(tag, attributes = {}, ...children) {
  const made = ["svg", "path"].includes(tag) ? document.createElementNS("http://www.w3.org/2000/svg", tag) : document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") {
      Object.assign(made, { [`on${name}`]: value });
    } else if (name === "vars") {
      Object.entries(value).forEach(([variable, given]) => made.style.setProperty(`--${variable}`, String(given)));
    } else if (value !== null && value !== undefined && value !== false) {
      made.setAttribute(name, value === true ? "" : String(value));
    }
  }
  made.append(...nodesOf(children));
  return made;
}

/** @param {Child[]} children @returns {Node[]} */
function nodesOf(children) {
  return children.flat(4).filter((child) => child !== null && child !== undefined && child !== false && child !== "")
    .map((child) => child instanceof Node ? child : new Text(String(child)));
}

/**
 * Gives `place` these children, and changes only what differs: selected text, the focus and open lists stay.
 * An old child is reused for the next new one with the same tag and the same `data-key`.
 * @param {Element} place @param {...Child} children
 */
export function draw(place, ...children) {
  const kindOf = (/** @type {any} */ node) => `${node.nodeName} ${node.dataset?.key || ""}`;
  /** @type {Map<string, ChildNode[]>} */
  const unused = new Map();
  for (const old of place.childNodes) {
    unused.get(kindOf(old))?.push(old) || unused.set(kindOf(old), [old]);
  }
  const wanted = nodesOf(children).map((fresh) => {
    const old = unused.get(kindOf(fresh))?.shift();
    return old ? update(old, fresh) : fresh;
  });
  [...unused.values()].flat().forEach((old) => old.remove());
  let next = place.firstChild;
  for (const node of wanted) {
    // A node that is moved loses the focus, so its siblings move around it.
    if (node === next || (node.parentNode === place && node.contains(document.activeElement))) {
      next = node.nextSibling;
    } else {
      place.insertBefore(node, next);
    }
  }
}

/** A text keeps its old words while it is selected. @param {any} old @param {any} fresh */
function update(old, fresh) {
  if (old instanceof Text) {
    if (old.data !== fresh.data && !(getSelection()?.type === "Range" && getSelection()?.containsNode(old, true))) {
      old.data = fresh.data;
    }
    return old;
  }
  for (const name of new Set([...old.getAttributeNames(), ...fresh.getAttributeNames()])) {
    const value = fresh.getAttribute(name);
    if (name === "open" || value === old.getAttribute(name)) {
      continue;
    }
    if (name === "style") {
      old.style.cssText = value || ""; // the page's policy forbids the attribute
    } else if (value === null) {
      old.removeAttribute(name);
    } else {
      old.setAttribute(name, value);
    }
  }
  Object.assign(old, { onclick: fresh.onclick, onchange: fresh.onchange, ontoggle: fresh.ontoggle });
  draw(old, [...fresh.childNodes]);
  return old;
}

/**
 * A table whose rows become cards on a phone. The first cell identifies a row.
 * @param {string} caption
 * @param {string[]} columns
 * @param {Array<Array<any>>} rows
 * @param {string} [none] what stands there when it is empty
 */
export function table(caption, columns, rows, none = "") {
  if (rows.length === 0) {
    return note(none);
  }
  return element("table", {},
    element("caption", { class: "unseen" }, caption),
    element("thead", {}, element("tr", {}, columns.map((column) => element("th", { scope: "col" }, column)))),
    element("tbody", {}, rows.map((row) => {
      const cells = row.map((cell, place) => element("td", { "data-label": columns[place] }, cell));
      return element("tr", { "data-key": cells[0].querySelector("a, b")?.textContent || cells[0].textContent }, cells);
    })));
}

/** @param {Tone} tone */
export function icon(tone) {
  const name = tone === "bad" || tone === "warn" ? { role: "img", "aria-label": t(tone) } : { "aria-hidden": "true" };
  return element("svg", { class: `icon ${tone}`, viewBox: "0 0 16 16", ...name }, SHAPES[tone].map((d) => element("path", { d })));
}

/** A part of a page. @param {string} name @param {string} title @param {Child} aside stands beside the title @param {...Child} content */
export function card(name, title, aside, ...content) {
  return element("section", { class: "card", "aria-labelledby": `${name}-title`, "data-key": name },
    element("div", { class: "head" }, element("h2", { id: `${name}-title` }, title), aside), content);
}

/** Details that are built only while they are open. @param {string} key @param {Child} summary @param {() => Child} content */
export function disclosure(key, summary, content) {
  return element("details", { "data-key": key, open: opened.has(key), toggle: (/** @type {any} */ { target }) => {
    opened[target.open ? "add" : "delete"](key);
    draw(target.lastChild, target.open && content());
  } }, element("summary", {}, summary), element("div", {}, opened.has(key) && content()));
}

/** A text field of a filter. @param {string} label @param {string} name @param {URLSearchParams} wanted */
export function field(label, name, wanted) {
  return element("label", {}, label, element("input", { name, value: wanted.get(name), autocomplete: "off" }));
}

/** A remark in place of content, or below it. @param {...Child} content */
export function note(...content) {
  return element("p", { class: "none" }, content);
}

/** Word, shape and colour say the same. @param {Tone} tone @param {string} word */
export function badge(tone, word) {
  return element("span", { class: `badge ${tone}` }, icon(tone), word);
}

/** A finding in words. @param {Tone} tone @param {string} key another key replaces it, also while it is selected @param {...Child} content */
export function finding(tone, key, ...content) {
  return element("p", { class: `sentence ${tone}`, "data-key": `${tone} ${key}` }, icon(tone), element("span", {}, content));
}

/** Date, time and zone. A line breaks only between them. @param {string | number} at */
export function when(at) {
  return element("time", { datetime: new Date(at).toISOString() },
    moment(at).split(" ").map((part, place) => [place > 0 && " ", element(place === 2 ? "small" : "span", {}, part)]));
}

/** The button below a list that goes on. The frame tells if the reading fails. @param {any} page @param {() => void} lengthen @param {() => Promise<any>} read */
export function more(page, lengthen, read) {
  return page.next_cursor && element("p", { "data-key": "more" }, element("button", { type: "button", click: () => {
    lengthen();
    read().catch(() => {});
  } }, t("more")));
}

/** A button for what may fail: it says why, and can be pressed again. @param {string} label @param {() => Promise<any>} act */
export function asking(label, act) {
  const told = element("span", { role: "alert", class: "bad" });
  const pressed = element("button", { type: "button", click: async () => {
    pressed.disabled = true;
    told.textContent = "";
    await act().catch((error) => { told.textContent = ` ${error.message}`; });
    pressed.disabled = false;
  } }, label);
  return element("span", {}, pressed, told);
}
