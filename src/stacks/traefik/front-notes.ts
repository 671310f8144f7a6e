/** Translates the settings of entry points for a load balancer or a CDN in front into flags of `tsctl ingress enable`. */
import { listOf, type Pair, readBoolean } from "../../model/traefik/config.js";

interface FrontNote {
  readonly kind: "missing" | "remark";
  readonly text: string;
}

const OPTIONS = [
  {
    option: "forwardedHeaders",
    flag: "--trusted-proxy",
    difference: "allow lists then check the client address that these proxies forward",
    // Traefik's address lists ignore these headers, so nothing that they protect depends on the setting.
    kindForAll: "remark",
  },
  {
    option: "proxyProtocol",
    flag: "--proxy-protocol-from",
    difference: "these senders then have to use the PROXY protocol, on both port 80 and port 443",
    kindForAll: "missing",
  },
] as const;
/** All addresses, or one of their two halves. */
const EVERYBODY = /\/[01]$/;

/** Trust in everybody is never translated, since any client could then choose its address. */
export function frontNotes(startup: readonly Pair[]): readonly FrontNote[] {
  return OPTIONS.flatMap(({ option, flag, difference, kindForAll }): FrontNote | [] => {
    const valuesOf = (name: string) => {
      const pattern = new RegExp(`^entrypoints\\.[^.]+\\.${option}\\.${name}`, "i");
      return startup.flatMap(([key, value]) => (pattern.test(key) ? listOf(value) : []));
    };
    const listed = [...new Set(valuesOf("trustedips"))];
    const wide = listed.find((one) => EVERYBODY.test(one));
    const isInsecure = valuesOf("insecure$").some((value) => readBoolean(value) !== false);
    const command = (senders: readonly string[]) =>
      `"tsctl ingress enable ${senders.map((one) => `${flag} ${one}`).join(" ")}"`;
    if (isInsecure || wide) {
      const setting = `${option}.${isInsecure ? "insecure" : `trustedIPs=${wide}`}`;
      const senders = [...listed.filter((one) => !EVERYBODY.test(one)), "ADDRESS"];
      const advice = `run ${command(senders)} with only the addresses of your load balancer`;
      return { kind: kindForAll, text: `Traefik's ${setting} lets any client choose its address; instead, ${advice}` };
    }
    if (listed.length === 0) return [];
    const text = `for Traefik's ${option}.trustedIPs, run ${command(listed)}; unlike in Traefik, ${difference}`;
    return { kind: "remark", text };
  });
}
