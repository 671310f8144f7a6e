import { X509Certificate } from "node:crypto";
import { DnsSettings, type IngressStatus, type ProxyStatus } from "../../api/generated/tswarm/v1/ingress.js";
import type { Struct } from "../../model/template/values.js";
import { messageParts } from "../../model/text/message-parts.js";
import { requireIngress } from "../../operations/ingress/status.js";
import type { CommandDefinition } from "../command-maker.js";
import { addPretty, inspectEach } from "../inspect.js";
import type { Action, Invocation } from "../invocation.js";
import { printJson } from "../render/list.js";
import { detailsText } from "../render/message.js";
import { renderSections } from "../render/sections.js";
import { renderTable, visible } from "../render/table.js";
import { capital } from "../render/words.js";
import { wrap } from "../render/wrap.js";
import { problemLines } from "./wait.js";

type ProxyState = "serving" | "updating" | "failing" | "stopping";
type Proxy = Omit<ProxyStatus, "isCurrent"> & { readonly state: ProxyState };

/** Implements `tsctl ingress inspect`. */
const inspectIngress: Action = async (invocation) => {
  const connection = await invocation.connect();
  return inspectEach<IngressStatus>(
    { ...invocation, args: [""] },
    {
      find: () => requireIngress(connection),
      toJson: ingressJson,
      shape: ingressShape,
      describe: async (status) => describeIngress(status, invocation.terminal.outputColumns()),
    },
  );
};

/** Defines `tsctl ingress inspect` and its flags. */
export const INGRESS_INSPECT_COMMAND: CommandDefinition = { configure: addPretty, run: inspectIngress };

/** Prints the result of a change: a line, or with `--format json` the object of `ingress inspect`. */
export function printOutcome(invocation: Invocation, status: IngressStatus, line: string): void {
  if (invocation.settings.format === "json") printJson(invocation, ingressJson(status));
  else invocation.terminal.write(`${visible(line)}\n`);
}

function ingressJson(status: IngressStatus) {
  const { isEnabled, email, constraints, acmeDirectory, acmeRoots, skipsUrlTest, trustedProxies } = status.settings!;
  const dns = DnsSettings.create(status.settings!.dns);
  return {
    enabled: isEnabled,
    email,
    constraints,
    acmeDirectory,
    acmeRoots,
    skipUrlTest: skipsUrlTest,
    trustedProxies,
    proxyProtocolFrom: status.settings!.proxyProtocol?.senders ?? [],
    dnsProvider: dns.provider,
    dnsDomains: dns.domains,
    dnsSecret: dns.secret,
    dnsEndpoint: dns.endpoint,
    dnsResolvers: dns.resolvers,
    accessLog: status.settings!.logsAccess ?? false,
    accessLogQueries: status.settings!.logsQueries ?? false,
    proxies: proxiesOf(status),
  };
}

/** Returns the JSON with capitals, as templates name fields. */
function ingressShape(status: IngressStatus): Struct {
  const capitalized = (object: object): Struct =>
    Object.fromEntries(Object.entries(object).map(([key, value]) => [capital(key).replace(/Id$/, "ID"), value]));
  const json = ingressJson(status);
  return capitalized({ ...json, proxies: json.proxies.map(capitalized) });
}

function proxiesOf({ proxies, stopping }: IngressStatus): readonly Proxy[] {
  const withState = ({ nodeId, hostname, version, problem }: ProxyStatus, state: ProxyState): Proxy => {
    return { nodeId, hostname, state, version, problem };
  };
  const stateOf = ({ isCurrent, problem }: ProxyStatus) => (isCurrent ? "serving" : problem ? "failing" : "updating");
  return [...proxies.map((one) => withState(one, stateOf(one))), ...stopping.map((one) => withState(one, "stopping"))];
}

/** @param columns the width of the screen; undefined for a file or a pipe */
export function describeIngress(status: IngressStatus, columns: number | undefined): string {
  const { isEnabled, email, constraints, acmeDirectory, acmeRoots, skipsUrlTest, trustedProxies } = status.settings!;
  if (!isEnabled && email === "") return renderSections([["Ingress", "disabled"]]);
  const dns = DnsSettings.create(status.settings!.dns);
  const settings = renderSections(
    [
      ["Ingress", isEnabled ? "enabled" : "disabled"],
      ["Email", email],
      ["ACME directory", acmeDirectory || (email && "Let's Encrypt")],
      ["URL test", skipsUrlTest ? "skipped" : "on"],
      ["ACME roots", subjectsOf(acmeRoots)],
      ["DNS provider", dns.provider],
      ["DNS endpoint", dns.endpoint],
      ["DNS secret", dns.secret],
      ["DNS domains", dns.domains],
      ["DNS resolvers", dns.resolvers],
      ["Constraints", constraints],
      ["Trusted proxies", trustedProxies],
      ["PROXY protocol from", status.settings!.proxyProtocol?.senders ?? []],
      [
        "Access log",
        status.settings!.logsAccess ? `on${status.settings!.logsQueries ? ", with query strings" : ""}` : "",
      ],
    ],
    0,
    columns,
  );
  const proxies = proxiesOf(status);
  if (proxies.length === 0) return isEnabled ? `${settings}\nNo node matches the constraints.\n` : settings;
  const table = renderTable<Proxy>(
    [
      { title: "NODE", value: ({ hostname }) => hostname },
      { title: "STATE", value: ({ state }) => capital(state) },
      { title: "HAPROXY", priority: "low", value: ({ version }) => version },
    ],
    proxies,
    { columns },
  );
  const problems = problemLines([...status.proxies, ...status.stopping]).map((line) => problemText(line, columns));
  return [settings, table, ...(problems.length > 0 ? [problems.join("")] : [])].join("\n");
}

/** On a screen, the cause and the advice stand below what has failed. A pipe gets one line. */
function problemText(problem: string, columns: number | undefined): string {
  if (!columns) return `${visible(problem)}\n`;
  const { headline, ...rest } = messageParts(problem);
  const first = wrap(visible(headline), columns, "    ").join("\n");
  return `${first}\n${detailsText(rest, { isScreen: true, columns: () => columns })}`;
}

function subjectsOf(pem: string): readonly string[] {
  const blocks = pem.split(/(?=-----BEGIN )/).filter((block) => block !== "");
  return blocks.map((block) => new X509Certificate(block).subject?.replaceAll("\n", ", ") ?? "(no subject)");
}
