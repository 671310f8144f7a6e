/** Validates the settings of DNS-01, and keeps their secret on the managers. The module is pure. */
import { isIP } from "node:net";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { DnsSettings } from "../../../../api/generated/tswarm/v1/ingress.js";
import { oneLine } from "../../../../log/one-line.js";
import { failedPrecondition, invalidArgument } from "../../../../rpc/status-error.js";
import { nameKey, type StoreReader } from "../../../../store/tables.js";
import { secretsOfTask, serviceGiven } from "../../../task-rules/given-secrets.js";
import { CLOUDFLARE } from "../acme/cloudflare.js";
import type { DnsProvider } from "../acme/dns-api.js";
import { HTTPREQ } from "../acme/httpreq.js";
import { ingressSettings } from "../settings.js";

export const DNS_PROVIDERS: ReadonlyMap<string, DnsProvider> = new Map([
  ["cloudflare", CLOUDFLARE],
  ["httpreq", HTTPREQ],
]);

const MAX_DOMAINS = 100;
const MAX_RESOLVERS = 4;
const MAX_URL_LENGTH = 200;
const DOMAIN = /^(?=.{1,237}$)([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)+[a-z]([a-z0-9-]{0,61}[a-z0-9])?$/;

/** Returns the settings as they are stored; undefined for empty ones. @throws StatusError (INVALID_ARGUMENT) */
export function checkedDns(dns: DnsSettings | undefined): DnsSettings | undefined {
  if (!dns || DnsSettings.encode(dns).finish().length === 0) return undefined;
  const { provider: name, secret, endpoint, domains, resolvers } = dns;
  const provider = DNS_PROVIDERS.get(name);
  if (!provider) {
    const what = name ? `DNS provider ${quoted(name)} is not built in` : "DNS-01 needs a provider";
    throw invalidArgument(`${what}; use --dns-provider cloudflare, or --dns-provider httpreq for any other provider`);
  }
  const missing = [
    domains.length === 0 && "--dns-domain",
    !secret && provider.needsSecret && "--dns-secret",
    !endpoint && !provider.endpoint && "--dns-endpoint",
  ].filter(Boolean);
  if (missing.length > 0) throw invalidArgument(`the DNS provider ${name} needs ${missing.join(" and ")}`);
  if (domains.length > MAX_DOMAINS || resolvers.length > MAX_RESOLVERS) {
    throw invalidArgument(`DNS-01 can have at most ${MAX_DOMAINS} domains and ${MAX_RESOLVERS} resolvers`);
  }
  return {
    provider: name,
    secret,
    endpoint: endpoint && checkedEndpoint(endpoint),
    domains: [...new Set(domains.map(checkedDomain))],
    resolvers: [...new Set(resolvers.map(checkedResolver))],
  };
}

function checkedDomain(text: string): string {
  const domain = text.toLowerCase().replace(/^\*\.|\.$/g, "");
  if (DOMAIN.test(domain)) return domain;
  throw invalidArgument(`DNS domain ${quoted(text)} is not a name such as example.com, in ASCII`);
}

/** The URL is stored with the settings, so a password belongs in the secret. */
function checkedEndpoint(text: string): string {
  const url = text.length <= MAX_URL_LENGTH && URL.canParse(text) ? new URL(text) : undefined;
  if (!url || !/^https?:$/.test(url.protocol) || url.href !== url.origin + url.pathname) {
    throw invalidArgument(
      "the DNS endpoint must be a URL such as https://dns.example.com/acme, without a query or a password; " +
        "a password belongs in --dns-secret",
    );
  }
  return url.href.replace(/\/+$/, "");
}

/** Node.js ends the process for a name server with the port 0. */
function checkedResolver(text: string): string {
  const [, v6, v4, port = "53"] = /^(?:\[(.*:.*)\]|([\d.]+)):([1-9]\d{0,4})$/.exec(text) ?? [];
  if (isIP(v6 ?? v4 ?? text) !== 0 && !text.includes("%") && Number(port) < 65_536) return text;
  throw invalidArgument(`DNS resolver ${quoted(text)} is not an address such as 1.1.1.1 or 10.0.0.2:5353`);
}

function quoted(text: string): string {
  return JSON.stringify(oneLine(text, 80));
}

/** Returns the content of a secret, without the line break that `echo` adds; undefined when there is no such secret. */
export function credentialOf(read: StoreReader, secret: string): string | undefined {
  return read.find("secret", "name", nameKey(secret))[0]?.spec?.data.toString().trim();
}

/** Checks a secret that the settings newly name. @throws StatusError (INVALID_ARGUMENT, FAILED_PRECONDITION) */
export function checkDnsSecret(read: StoreReader, { provider, secret }: DnsSettings): void {
  const before = ingressSettings(read).dns;
  if (secret === "" || (secret === before?.secret && provider === before.provider)) return;
  const credential = credentialOf(read, secret);
  // The name is not repeated, since it may be the token itself.
  if (credential === undefined) {
    throw invalidArgument(
      '--dns-secret must be the name of an existing secret; to create a secret, run "tsctl secret create NAME FILE"',
    );
  }
  const wanted = DNS_PROVIDERS.get(provider)!.wrongCredential(credential);
  if (wanted)
    throw invalidArgument(
      `the secret "${secret}" must hold ${wanted}; create a new secret with the right credential, and pass the name of the new secret to --dns-secret`,
    );
  const { service } = serviceGiven(read, [secret], (spec) => secretsOfTask(read, spec?.task)) ?? {};
  if (service === undefined) return;
  throw failedPrecondition(
    `cannot use the secret "${secret}" for the DNS provider, because the secret has been given to service ${service}; the DNS provider's credentials must stay on the managers, but a service's secrets are sent to the nodes that run its tasks; ` +
      "create a separate secret for the DNS provider",
  );
}

function isDnsSecret(read: StoreReader, name: string): boolean {
  return nameKey(name) === nameKey(ingressSettings(read).dns?.secret ?? "");
}

/** Refuses a service that would bring the secret to a node. @throws StatusError (INVALID_ARGUMENT) */
export function checkNoDnsSecret(read: StoreReader, { task }: ServiceSpec): void {
  const name = ingressSettings(read).dns && secretsOfTask(read, task).find((one) => isDnsSecret(read, one));
  if (!name) return;
  throw invalidArgument(
    `secret ${name} belongs to the DNS provider of the HTTPS proxy, and only managers may have it; ` +
      "give the service another secret",
  );
}

/** @returns the services that use the secret for DNS-01, which none does @throws StatusError (INVALID_ARGUMENT) */
export function checkDnsSecretRemoval(read: StoreReader, name: string): readonly never[] {
  if (!isDnsSecret(read, name)) return [];
  throw invalidArgument(
    `secret '${name}' is in use by the DNS provider of the HTTPS proxy; ` +
      `to remove all DNS settings, run "tsctl ingress enable --dns-provider ''"; to switch to another secret instead, run "tsctl ingress enable --dns-secret NAME"`,
    { kind: "in-use" },
  );
}
