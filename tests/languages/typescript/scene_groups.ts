// The routes /groups and /node of the scene service.
import { Groups, currentXid } from "concordat-sdk";
import { startDevNode } from "concordat-sdk/testing";
import { told } from "./scene_callers.js";

export async function callGroups({ groups: list, deadline_ms, method, xid, key, keys, branches, locks }: any) {
  let groups: Groups;
  try {
    groups = new Groups(list, { deadline: deadline_ms });
  } catch (error: any) {
    return { result: "invalid", error: error.message };
  }
  const calls: Record<string, () => Promise<object>> = {
    owners: async () => ({ owners: keys.map((one: string) => groups.owner(one)) }),
    route: async () => ({ result: "routed", xid: (await groups.route(xid, { key })).xid }),
    transaction: () => groups.joining("scene").transaction(() => ({ result: "committed", xid: currentXid() })),
    submit: async () => ({ result: "committed", xid: (await groups.submit(xid, { branches, locks }, { key })).xid }),
    async find() {
      const route = await groups.find(xid, { key });
      return { result: (await route?.client.status(route.xid))?.outcome ?? "not_found", xid: route?.xid };
    },
  };
  return calls[method]!().catch(async (error) => ({ ...(await told(Promise.reject(error))), xid: error.xid }));
}

export async function runNode({ program, settings, keep }: any) {
  try {
    const node = await startDevNode({ program, settings });
    const answers = (await node.client.status("none")) === undefined;
    if (!keep) await node.stop();
    return { url: node.url, answers, log: node.log() };
  } catch (error: any) {
    return { error: error.message };
  }
}
