/** Authenticates with a registry: its challenge names the server that issues tokens, or demands a password. */
import { type HttpRequest, send } from "../../http/redirected-request.js";
import type { RegistryCredentials } from "./credentials.js";

export interface Challenge {
  readonly scheme: "basic" | "bearer";
  /** The challenge's parameters: realm, service and scope. */
  readonly parameters: Readonly<Record<string, string>>;
}

const CLIENT_ID = "tswarm";

/** Reads the first challenge of a WWW-Authenticate header that can be answered. */
export function readChallenge(header: string | undefined): Challenge | undefined {
  for (const [, scheme = "", rest = ""] of (header ?? "").matchAll(/(\w+)((?:\s*,?\s*\w+="[^"]*")+)/g)) {
    const known = scheme.toLowerCase();
    if (known !== "basic" && known !== "bearer") continue;
    const pairs = [...rest.matchAll(/(\w+)="([^"]*)"/g)].map(([, name = "", value = ""]) => [
      name.toLowerCase(),
      value,
    ]);
    return { scheme: known, parameters: Object.fromEntries(pairs) };
  }
  return undefined;
}

/**
 * Answers a challenge. @param base the settings of requests to this registry @returns the value of the header Authorization; undefined without
 * credentials @throws Error when the server issues no token
 */
export async function answerChallenge(
  { scheme, parameters }: Challenge,
  credentials: RegistryCredentials | undefined,
  base: HttpRequest,
): Promise<string | undefined> {
  if (credentials?.registryToken) return `Bearer ${credentials.registryToken}`;
  const password = credentials?.username ? basic(credentials) : undefined;
  if (scheme === "basic") return password;
  const { realm = "", service = "", scope = "" } = parameters;
  const url = new URL(realm);
  if (url.protocol !== "https:" && base.url.protocol === "https:") {
    throw new Error(
      `refusing to log in, because the registry ${base.url.host} uses a token server without TLS: ${url.origin}`,
    );
  }
  const request = { ...base, url, headers: {} };
  if (credentials?.identityToken) {
    const form = { grant_type: "refresh_token", refresh_token: credentials.identityToken, client_id: CLIENT_ID };
    const body = new URLSearchParams({ ...form, service, scope }).toString();
    const headers = { "content-type": "application/x-www-form-urlencoded" };
    return token(await send({ ...request, method: "POST", headers, body }), url);
  }
  if (service) url.searchParams.set("service", service);
  if (scope) url.searchParams.set("scope", scope);
  return token(await send({ ...request, headers: password ? { authorization: password } : {} }), url);
}

function basic({ username, password }: RegistryCredentials): string {
  return `Basic ${Buffer.from(`${username}:${password}`).toString("base64")}`;
}

function token({ status, body }: Awaited<ReturnType<typeof send>>, { host }: URL): string {
  if (status !== 200) throw new Error(`${host} returned no token: status ${status}`);
  const answer = JSON.parse(body.toString("utf8")) as { readonly token?: unknown; readonly access_token?: unknown };
  const value = answer.token ?? answer.access_token;
  if (typeof value !== "string" || value === "") throw new Error(`${host} returned no token`);
  return `Bearer ${value}`;
}
