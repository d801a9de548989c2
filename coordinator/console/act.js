// What changes something: who may, what it will do, why, and the command that does the same.

import { ask, asCommand, caller, Problem } from "./api.js";
import { element } from "./dom.js";
import { list, sentences, t } from "./texts.js";

/** @param {string} text */
export function say(text) {
  const place = document.getElementById("said");
  if (place) {
    place.textContent = text;
  }
}

/**
 * @typedef {object} Deed
 * @property {string} name on the button, "Abort order-17"
 * @property {string | Array<any>} does what it will do
 * @property {string[]} [roles] who may; operators
 * @property {string | string[]} path several: the same request is sent to each
 * @property {string} method
 * @property {(reason: string, fields: Record<string, string>) => any} [body]
 * @property {"query" | "none"} [reason] where the request takes it, if not in its body
 * @property {Array<{ name: string, label: string, value?: string, check?: (typed: string) => string }>} [fields] `check` says what is wrong
 * @property {() => Promise<void>} [before] reads what `body` needs
 * @property {() => void} [done]
 */

/** @param {Deed} deed @param {string} [label] */
export function button(deed, label = `${deed.name}…`) {
  const roles = deed.roles || ["operator"];
  const may = roles.some((role) => caller.roles.includes(role));
  return element("button", {
    type: "button", disabled: !may || deed.path.length === 0, title: may ? null : t("onlyFor", { roles: list(roles, "or") }), click: () => open(deed),
  }, label);
}

/**
 * Sends the requests one after the other, and stops when the node or the group fails.
 * @param {Array<{ path: string, how: any }>} requests @returns {Promise<{ done: number, error?: any }>} with the last error
 */
async function send(requests) {
  /** @type {{ done: number, error?: any }} */
  const result = { done: 0 };
  for (const { path, how } of requests) {
    await ask(path, how).then(() => { result.done += 1; }, (error) => { result.error = error; });
    if (result.error?.passes) {
      break;
    }
  }
  return result;
}

/** The focus is in the first field, so that Enter sends the form. @param {Deed} deed */
function open(deed) {
  const wanted = [...deed.fields || [], ...deed.reason === "none" ? [] : [{ name: "reason", label: t("reasonLabel"), value: "" }]];
  const fields = wanted.map(({ name, value }) => element("input", { name, value, required: true, maxlength: 1024, autocomplete: "off" }));
  const command = element("code", {});
  const answer = element("p", { role: "alert", class: "bad" });
  const go = element("button", { class: "deed" }, deed.name);
  const requests = () => {
    const values = Object.fromEntries(fields.map((field) => [field.name, field.value]));
    return [deed.path].flat().map((path) => ({
      path: path.replace(/\{(\w+)\}/g, (_, name) => encodeURIComponent(values[name] || ""))
        + (deed.reason === "query" ? `${path.includes("?") ? "&" : "?"}reason=${encodeURIComponent(values.reason)}` : ""),
      how: { method: deed.method, body: deed.body?.(values.reason, values) },
    }));
  };
  const write = () => {
    deed.fields?.forEach(({ check }, at) => fields[at].setCustomValidity(check?.(fields[at].value) || ""));
    command.textContent = requests().map(({ path, how }) => asCommand(path, how)).join("\n");
  };
  const dialog = element("dialog", { "aria-labelledby": "deed", input: write, close: () => dialog.remove() },
    element("h2", { id: "deed" }, deed.name),
    element("div", {}, deed.does),
    element("form", { submit: async (/** @type {Event} */ event) => {
      event.preventDefault();
      go.disabled = true;
      const unread = await deed.before?.().catch((error) => ({ done: 0, error: Object.assign(error, { effect: "none" }) }));
      const all = requests();
      const { done, error } = unread || await send(all);
      if (error) {
        const isHarmless = error instanceof Problem && error.effect === "none";
        answer.textContent = sentences(all.length > 1 && t("partlyDone", { done, n: all.length }),
          isHarmless && done > 0 ? t("period", { text: error.message }) : t(isHarmless ? "noEffect" : "unknownEffect", { why: error.message }));
        go.disabled = !isHarmless;
      } else {
        say(t("succeeded", { name: deed.name }));
        dialog.close();
      }
      deed.done?.();
    } },
    fields.map((field, place) => element("label", {}, wanted[place].label, field)),
    answer,
    element("p", { class: "buttons" }, element("button", { type: "button", click: () => dialog.close() }, t("cancel")), go),
    element("details", {}, element("summary", {}, t("asCommand")), command)));
  document.body.append(dialog);
  write();
  dialog.showModal();
  (fields[0] || go).focus();
}

/** Asks for a token until one is given. @param {boolean} wasRefused the last token @returns {Promise<string>} */
export function login(wasRefused) {
  return new Promise((resolve) => {
    const token = element("input", { type: "password", name: "token", required: true, autocomplete: "off", pattern: "\\s*[!-~]+\\s*" });
    // It opens again after Escape: nothing can be shown without a token.
    const dialog = element("dialog", { "aria-labelledby": "login", close: () => dialog.isConnected && dialog.showModal() },
      element("h2", { id: "login" }, t("login")),
      element("form", { submit: (/** @type {Event} */ event) => {
        event.preventDefault();
        dialog.close();
        dialog.remove();
        resolve(token.value.trim());
      } },
      element("label", {}, t("token"), token),
      wasRefused && element("p", { role: "alert", class: "bad" }, t("tokenRefused")),
      element("p", { class: "buttons" }, element("button", { class: "deed" }, t("login"))),
      element("p", {}, t("tokenHelp"), element("code", {}, "concordat access token"))));
    document.body.append(dialog);
    dialog.showModal();
    token.focus();
  });
}
