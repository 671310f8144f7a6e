/** Stands in for Cloudflare's API, as its reference describes the calls to list zones, and to create, list and delete DNS records. */
import type { RequestListener } from "node:http";
import { json } from "node:stream/consumers";
import type { DnsRecord } from "./nsd.js";

export interface CloudflareAccount {
  readonly token: string;
  /** Those that the token may read and edit. */
  readonly zones: readonly string[];
  records(): readonly DnsRecord[];
  change(record: DnsRecord, isPresent: boolean): Promise<void>;
}

const idOf = (text: string) => Buffer.from(text).toString("hex");
const recordId = ({ name, data }: DnsRecord) => idOf(name + data);

export function cloudflareListener({ token, zones, records, change }: CloudflareAccount): RequestListener {
  return async (request, response) => {
    const answer = (result: unknown) => void response.end(JSON.stringify({ success: true, errors: [], result }));
    const refuse = (status: number, code: number, message: string) =>
      void response
        .writeHead(status)
        .end(JSON.stringify({ success: false, errors: [{ code, message }], result: null }));
    const { pathname, searchParams: query } = new URL(request.url!, "http://api.test");
    if (request.headers.authorization !== `Bearer ${token}`) return refuse(403, 9109, "Invalid access token");
    if (pathname === "/client/v4/zones") {
      return answer(zones.filter((name) => name === query.get("name")).map((name) => ({ id: idOf(name), name })));
    }
    const [, zoneId, id] = /^\/client\/v4\/zones\/(\w+)\/dns_records(?:\/(\w+))?$/.exec(pathname) ?? [];
    const zone = zones.find((name) => idOf(name) === zoneId);
    if (!zone) return refuse(404, 7003, `Could not route to ${pathname}`);
    if (request.method === "GET") {
      const matches = ({ name, type, data }: DnsRecord) =>
        name === query.get("name.exact") &&
        type === query.get("type") &&
        data.includes(query.get("content.contains") ?? "");
      const found = records().filter(matches);
      return answer(found.map((one) => ({ id: recordId(one), name: one.name, type: one.type, content: one.data })));
    }
    if (request.method === "DELETE") {
      const record = records().find((one) => recordId(one) === id);
      if (!record) return refuse(404, 81_044, "Record does not exist.");
      await change(record, false);
      return answer({ id });
    }
    const { name, type, content, ttl } = (await json(request)) as DnsRecord & { content: string; ttl: number };
    const record = { name, type, data: content };
    const isValid = name.endsWith(`.${zone}`) && /^".*"$/.test(content) && (ttl === 1 || (ttl >= 60 && ttl <= 86_400));
    if (!isValid) return refuse(400, 1004, "DNS Validation Error");
    if (records().some((one) => recordId(one) === recordId(record))) {
      return refuse(400, 81_058, "An identical record already exists.");
    }
    await change(record, true);
    answer({ id: recordId(record), name, type, content });
  };
}
