// What people have done.

import { askPages } from "./api.js";
import { draw, element, finding, more, table, when } from "./dom.js";
import { t } from "./texts.js";

const PAGE = 50;

/** @param {any} place @param {import("./main.js").Life} live */
export async function show(place, live) {
  let wanted = PAGE;
  const read = async () => {
    const page = await askPages("v1/audit", "actions", wanted, live.signal);
    draw(place, element("h1", {}, t("audit")), page.stale && finding("warn", "stale", t("auditStale")),
      table(t("audit"), [t("time"), t("who"), t("action"), t("object"), t("reason")],
        page.actions.map((/** @type {any} */ one) => [when(one.at), one.who, one.action, one.object, one.reason]), t("noActions")),
      more(page, () => { wanted += PAGE; }, read));
  };
  await live.every(3000, read);
}
