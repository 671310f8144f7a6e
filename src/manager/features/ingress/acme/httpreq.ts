/** Lets a server of the operator's set TXT records, by the contract of lego's provider "httpreq" in its default mode. */
import { callApi, type DnsApi, DnsError, type DnsProvider, refusalText, type Txt } from "./dns-api.js";

export const HTTPREQ: DnsProvider = {
  endpoint: "",
  needsSecret: false,
  wrongCredential: (credential) =>
    /^[^:\p{Cc}]+:\P{Cc}+$/u.test(credential) ? undefined : "one line with USER:PASSWORD for the httpreq server",
  add: (api, txt) => post(api, "/present", txt),
  remove: (api, txt) => post(api, "/cleanup", txt),
};

async function post(api: DnsApi, path: string, { name, value }: Txt): Promise<void> {
  const authorization = api.credential && `Basic ${Buffer.from(api.credential).toString("base64")}`;
  const call = { method: "POST", path, authorization, body: { fqdn: `${name}.`, value } } as const;
  const { status, body } = await callApi(api, call);
  if (status >= 200 && status < 300) return;
  const remedy = [401, 403].includes(status)
    ? "put USER:PASSWORD in a secret, and pass that secret to 'tsctl ingress enable --dns-secret'"
    : `see the log of the server at ${new URL(api.endpoint).host}, and check --dns-endpoint`;
  throw new DnsError(`the httpreq server refuses ${path} for ${name} (${refusalText(api, status, body)})`, remedy);
}
