/** Sets TXT records through version 4 of Cloudflare's API. It keeps no id, so another leader can remove a record. */
import { jsonOf } from "../../../../model/text/decode.js";
import { type Fields, fieldsOf, listOf, textOf } from "./answers.js";
import { callApi, type DnsApi, type DnsCall, DnsError, type DnsProvider, refusalText } from "./dns-api.js";
import { namesAbove } from "./txt-look-up.js";

const TTL_SECONDS = 120;
/** The codes of errors that say that the record is there already. */
const EXISTS: readonly unknown[] = [81_057, 81_058];
const GLOBAL_KEY = /^[0-9a-f]{37}$/;
const PERMISSIONS = "a token with the permissions Zone Read and DNS Edit for the zone";

export const CLOUDFLARE: DnsProvider = {
  endpoint: "https://api.cloudflare.com/client/v4",
  needsSecret: true,
  wrongCredential(credential) {
    if (GLOBAL_KEY.test(credential)) return "an API token of Cloudflare, not the Global API Key";
    return /^[\w.~+/-]{20,500}=*$/.test(credential) ? undefined : "an API token of Cloudflare, and nothing else";
  },
  async add(api, { name, value }) {
    const body = { type: "TXT", name, content: `"${value}"`, ttl: TTL_SECONDS, comment: "ACME challenge of tswarm" };
    await call(api, "POST", await recordsPath(api, name), body);
  },
  async remove(api, { name, value }) {
    const path = await recordsPath(api, name);
    const query = new URLSearchParams({ type: "TXT", "name.exact": name, "content.contains": value });
    for (const record of await call(api, "GET", `${path}?${query}`)) {
      if (record.name !== name || textOf(record.content).replaceAll('"', "") !== value) continue;
      await call(api, "DELETE", `${path}/${encodeURIComponent(textOf(record.id))}`);
    }
  },
};

/** The zone is not taken from DNS, which may answer differently inside of the cluster's network. */
async function recordsPath(api: DnsApi, name: string): Promise<string> {
  for (const zone of namesAbove(name).filter((one) => !one.startsWith("_"))) {
    const zones = await call(api, "GET", `/zones?${new URLSearchParams({ name: zone, status: "active" })}`);
    const found = zones.find((one) => one.name === zone);
    if (found) return `/zones/${encodeURIComponent(textOf(found.id))}/dns_records`;
  }
  throw new DnsError(`the Cloudflare token has access to no active zone for ${name}`, `use ${PERMISSIONS}`);
}

/** @returns the result, if it is a list */
async function call(api: DnsApi, method: DnsCall["method"], path: string, body?: object): Promise<readonly Fields[]> {
  const answer = await callApi(api, { method, path, authorization: `Bearer ${api.credential}`, body });
  const { success, result, errors } = fieldsOf(jsonOf(answer.body));
  const { code, message } = fieldsOf(listOf(errors)[0]);
  if (success === true || EXISTS.includes(code)) return listOf(result).map(fieldsOf);
  const text = refusalText(api, answer.status, textOf(message));
  if (answer.status === 429 || answer.status >= 500) throw new DnsError(`Cloudflare is not available (${text})`, "");
  const remedy = `put ${PERMISSIONS} in a new secret, and pass that secret to 'tsctl ingress enable --dns-secret'`;
  throw new DnsError(`Cloudflare refuses the request (${text})`, remedy);
}
