// What changes something: who may, what it will do, why, and the command that does the same.

import { ask, asCommand, caller, Problem, signedOut, token } from "./api.js";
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
 * @property {Record<string, string>} [headers]
 * @property {"query" | "none"} [reason] where the request takes it, if not in its body
 * @property {boolean} [isReasonOptional]
 * @property {Array<{ name: string, label: string, value?: string, optional?: boolean, check?: (typed: string) => string }>} [fields] `check` says what is wrong
 * @property {() => Promise<void>} [before] reads what `body` needs
 * @property {(error: any) => string | false} [explain] what a refusal means here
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
 * Sends the requests one after the other, and stops when the node, the group or the token fails.
 * @param {Array<{ path: string, how: any }>} requests @param {string} confirmer the token of who has confirmed them
 */
async function send(requests, confirmer) {
  /** With the last answer and the last error. @type {{ done: number, told?: any, error?: any }} */
  const result = { done: 0 };
  for (const { path, how } of requests) {
    await (token() === confirmer ? ask(path, how) : Promise.reject(signedOut()))
      .then((told) => Object.assign(result, { done: result.done + 1, told }), (error) => { result.error = error; });
    if (result.error?.passes || result.error?.status === 401) {
      break;
    }
  }
  return result;
}

/** The focus is in the first field, so that Enter sends the form. @param {Deed} deed */
function open(deed) {
  /** @type {NonNullable<Deed["fields"]>} */
  const wanted = [...deed.fields || [], ...deed.reason === "none" ? [] : [{ name: "reason", label: t("reasonLabel"), optional: deed.isReasonOptional }]];
  const fields = wanted.map(({ name, value, optional }) => element("input", { name, value, required: !optional, maxlength: 1024, autocomplete: "off" }));
  const command = element("code", {});
  const answer = element("p", { role: "alert", class: "bad" });
  const go = element("button", { class: "deed" }, deed.name);
  const requests = () => {
    const values = Object.fromEntries(fields.map((field) => [field.name, field.value]));
    return [deed.path].flat().map((path) => ({
      path: path.replace(/\{(\w+)\}/g, (_, name) => encodeURIComponent(values[name] || ""))
        + (deed.reason === "query" ? `${path.includes("?") ? "&" : "?"}reason=${encodeURIComponent(values.reason)}` : ""),
      how: { method: deed.method, headers: deed.headers, body: deed.body?.(values.reason, values) },
    }));
  };
  const write = () => {
    fields.forEach((field, at) => field.setCustomValidity(/^\s+$/.test(field.value) ? t("blank") : wanted[at].check?.(field.value) || ""));
    command.textContent = requests().map(({ path, how }) => asCommand(path, how)).join("\n");
  };
  let mustWarn = false; // that closing does not take the request back
  const cancel = (/** @type {Event} */ event) => {
    event.preventDefault();
    if (mustWarn) {
      answer.textContent = t("underWay");
    } else {
      dialog.close();
    }
    mustWarn = false;
  };
  const dialog = element("dialog", { "aria-labelledby": "deed", input: write, cancel, close: () => dialog.remove() },
    element("h2", { id: "deed" }, deed.name),
    element("div", {}, deed.does),
    element("form", { submit: async (/** @type {Event} */ event) => {
      event.preventDefault();
      go.disabled = mustWarn = true;
      const confirmer = token();
      const unread = await deed.before?.().catch((error) => ({ done: 0, error: Object.assign(error, { effect: "none" }) }));
      const all = requests();
      const { done, told, error } = unread ? { ...unread, told: null } : await send(all, confirmer);
      mustWarn = false;
      if (error) {
        const isHarmless = error instanceof Problem && error.effect === "none";
        answer.textContent = deed.explain?.(error) || sentences(all.length > 1 && t("partlyDone", { done, n: all.length }),
          isHarmless && done > 0 ? t("period", { text: error.message }) : t(isHarmless ? "noEffect" : "unknownEffect", { why: error.message }));
        go.disabled = !isHarmless;
        if (!dialog.open) {
          say(answer.textContent);
        }
      } else {
        say(t(told.isOnlyAccepted ? "requested" : "succeeded", { name: deed.name }));
        dialog.close();
      }
      deed.done?.();
    } },
    fields.map((field, place) => element("label", {}, wanted[place].label, field)),
    answer,
    element("p", { class: "buttons" }, element("button", { type: "button", click: cancel }, t("cancel")), go),
    element("details", {}, element("summary", {}, t("asCommand")), command)));
  document.body.append(dialog);
  write();
  dialog.showModal();
  (fields[0] || go).focus();
}

/** Asks for a token until one is given. @param {boolean} wasRefused the last token @returns {Promise<string>} */
export function login(wasRefused) {
  return new Promise((resolve) => {
    const field = element("input", { type: "password", name: "token", required: true, autocomplete: "off", pattern: "\\s*[!-~]+\\s*" });
    // It opens again after Escape: nothing can be shown without a token.
    const dialog = element("dialog", { "aria-labelledby": "login", close: () => dialog.isConnected && dialog.showModal() },
      element("h2", { id: "login" }, t("login")),
      element("form", { submit: (/** @type {Event} */ event) => {
        event.preventDefault();
        dialog.close();
        dialog.remove();
        resolve(field.value.trim());
      } },
      element("label", {}, t("token"), field),
      wasRefused && element("p", { role: "alert", class: "bad" }, t("tokenRefused")),
      element("p", { class: "buttons" }, element("button", { class: "deed" }, t("login"))),
      element("p", {}, t("tokenHelp"), element("code", {}, "concordat access token"))));
    document.body.append(dialog);
    dialog.showModal();
    field.focus();
  });
}
