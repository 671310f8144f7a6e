/** Answers as lego's documentation of "httpreq" describes a server. */
import type { RequestListener } from "node:http";
import { json } from "node:stream/consumers";

/** @param change adds or removes one value; an error is the answer @param credential USER:PASSWORD, if the server wants them */
export function httpreqListener(
  change: (name: string, value: string, isPresent: boolean) => Promise<void> | void,
  credential?: string,
): RequestListener {
  return async (request, response) => {
    const { method, url = "", headers } = request;
    const action = /\/(present|cleanup)$/.exec(url)?.[1];
    if (credential && headers.authorization !== `Basic ${btoa(credential)}`) {
      response.writeHead(401).end(`wrong: ${headers.authorization}`);
    } else if (method !== "POST" || !action || headers["content-type"] !== "application/json") {
      response.writeHead(404).end();
    } else {
      try {
        const { fqdn, value } = (await json(request)) as { readonly fqdn: string; readonly value: string };
        if (!fqdn.endsWith(".")) throw new Error("the name has no final dot");
        await change(fqdn.slice(0, -1), value, action === "present");
        response.end();
      } catch (error) {
        response.writeHead(500).end((error as Error).message);
      }
    }
  };
}
