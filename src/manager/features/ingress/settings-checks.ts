/** Validates the settings of the ingress: by themselves, and against the cluster. The module is pure. */

import { X509Certificate } from "node:crypto";
import type { IngressSettings } from "../../../api/generated/tswarm/v1/ingress.js";
import { ConstraintError, parseConstraints } from "../../../model/constraint.js";
import { contactRefusal, isEmailAddress } from "../../../model/ingress/email-address.js";
import { quoted } from "../../../model/labels/label-faults.js";
import { formatIp, formatRange, parseAddress, rangeOf } from "../../../model/network/address.js";
import { netmaskMistake } from "../../../model/network/netmasks.js";
import { failedPrecondition, invalidArgument } from "../../../rpc/status-error.js";
import type { StoreReader } from "../../../store/tables.js";
import { hostnameOf } from "../../calls/names.js";
import { checkManagers } from "../../docker-guards/docker-managers.js";
import { checkedLogSettings } from "./access-log.js";
import { checkDnsSecret, checkedDns } from "./certificates/dns-settings.js";
import { isProxyNode } from "./proxy-nodes.js";
import { clashText, portClashes } from "./proxy-ports.js";
import { routeTable } from "./route-table.js";
import { ingressSettings } from "./settings.js";

const MAX_CONSTRAINTS = 32;
const MAX_TEXT_LENGTH = 1000;
const MAX_ROOTS_BYTES = 64 * 1024;
/** The largest CDNs list some hundred prefixes. */
const MAX_TRUSTED_PROXIES = 1000;
const CONSTRAINT_KEY = /^(node\.(id|hostname|ip|role|platform\.(os|arch))|(node|engine)\.labels\..+)$/i;
const PEM_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;

/** Returns the settings as they are stored. @throws StatusError (INVALID_ARGUMENT) */
export function checkedSettings(settings: IngressSettings): IngressSettings {
  const { isEnabled, email, constraints, acmeDirectory, acmeRoots, skipsUrlTest, trustedProxies } = settings;
  if (email !== "" && !isEmailAddress(email)) {
    throw invalidArgument(`email ${quoted(email)} is not an address such as NAME@DOMAIN`);
  }
  const senders = listOf(
    "PROXY protocol senders",
    settings.proxyProtocol?.senders ?? [],
    MAX_TRUSTED_PROXIES,
    checkedSender,
  );
  return {
    isEnabled,
    email,
    skipsUrlTest,
    ...checkedLogSettings(settings),
    constraints: listOf("constraints", constraints, MAX_CONSTRAINTS, checkedConstraint),
    acmeDirectory: acmeDirectory && checkedDirectory(acmeDirectory),
    acmeRoots: acmeRoots && checkedRoots(acmeRoots),
    trustedProxies: listOf("trusted proxies", trustedProxies, MAX_TRUSTED_PROXIES, (text) =>
      checkedPrefix("trusted proxy", text),
    ),
    dns: checkedDns(settings.dns),
    proxyProtocol: senders.length > 0 ? { senders } : undefined,
  };
}

/** Refuses a netmask in a list of addresses that has changed. @throws StatusError (INVALID_ARGUMENT) */
export function checkNetmasks(asked: IngressSettings, stored: IngressSettings): void {
  for (const [what, list = [], before = []] of [
    ["trusted proxies", asked.trustedProxies, stored.trustedProxies],
    ["PROXY protocol senders", asked.proxyProtocol?.senders, stored.proxyProtocol?.senders],
  ] as const) {
    const mistake = list.join() === before.join() ? undefined : netmaskMistake(list.join());
    if (mistake !== undefined) throw invalidArgument(`${what}: ${mistake}`);
  }
}

/** Returns the stored settings that a request lacks altogether. They stay as they are. */
export function unnamedSettings(asked: IngressSettings, stored: IngressSettings): Partial<IngressSettings> {
  return Object.fromEntries(
    Object.entries(stored).filter(([key]) => asked[key as keyof IngressSettings] === undefined),
  );
}

/**
 * Refuses what the new settings would break. What is wrong already is no reason, so that settings can always be corrected.
 * @param selfId this manager's node
 * @throws StatusError (FAILED_PRECONDITION, INVALID_ARGUMENT)
 */
export function checkAgainstCluster(read: StoreReader, settings: IngressSettings, selfId: string): void {
  const before = ingressSettings(read);
  const refusal = contactRefusal(settings, before);
  if (refusal) throw invalidArgument(`${refusal}: give your own with --email`);
  if (settings.dns) {
    if (!before.dns) checkManagers(read, selfId, "DNS-01");
    checkDnsSecret(read, settings.dns);
  }
  if (settings.proxyProtocol && !before.proxyProtocol) checkManagers(read, selfId, "the PROXY protocol");
  if (before.trustedProxies.length > 0 && settings.trustedProxies.length === 0) checkNoneNeedsTrust(read);
  if (!settings.isEnabled) return;
  if (!before.isEnabled) {
    checkManagers(read, selfId, "the HTTPS proxy");
    if (!read.all("network").some(({ spec }) => spec?.ingress)) {
      throw failedPrecondition(
        'the HTTPS proxy needs the ingress network; to create the network, run "tsctl network create --ingress ingress"',
      );
    }
  }
  if (settings.logsAccess && !before.logsAccess) checkManagers(read, selfId, "the access log");
  const hasProxies = (one: IngressSettings) => read.all("node").some((node) => isProxyNode(one, node));
  if (hasProxies(before) && !hasProxies(settings)) {
    throw failedPrecondition(
      `no node matches ${settings.constraints.join(" and ")}, so the HTTPS proxy would stop on all nodes; ` +
        "correct the constraints, or label a node first",
    );
  }
  for (const clash of portClashes(read)) {
    const node = read.get("node", clash.nodeId ?? "");
    if (clash.nodeId === undefined && !before.isEnabled) {
      throw failedPrecondition(
        `${clashText(clash)}, but the HTTPS proxy needs that port; remove the port from the service first`,
      );
    }
    if (isProxyNode(settings, node) && !isProxyNode(before, node)) {
      throw failedPrecondition(
        `${clashText(clash)} on ${hostnameOf(node)}, but the HTTPS proxy needs that port; ` +
          "move the service, or exclude the node with a constraint",
      );
    }
  }
}

function checkNoneNeedsTrust(read: StoreReader): void {
  const route = routeTable(read).routes.find(({ shares }) => shares.some(({ rules }) => rules?.needsTrustedProxy));
  if (!route) return;
  throw failedPrecondition(
    `cannot remove the last trusted proxy, because a route of ${route.host} admits only trusted proxies; ` +
      "keep a trusted proxy, or remove trusted-proxies-only from the route first",
  );
}

function listOf(what: string, items: readonly string[], limit: number, check: (item: string) => string): string[] {
  if (items.length > limit) throw invalidArgument(`${items.length} ${what} are too many: the limit is ${limit}`);
  return [...new Set(items.map(check))];
}

function checkedConstraint(text: string): string {
  const refusal = (reason: string) => invalidArgument(`constraint ${quoted(text)} is invalid: ${reason}`);
  if (text.length > MAX_TEXT_LENGTH || /\p{Cc}/u.test(text)) {
    throw refusal(`write one line of up to ${MAX_TEXT_LENGTH} characters`);
  }
  try {
    const { key } = parseConstraints([text])[0]!;
    if (CONSTRAINT_KEY.test(key)) return text.trim();
    throw refusal("use node.labels.*, node.role, node.id, node.hostname, node.ip, node.platform.* or engine.labels.*");
  } catch (error) {
    throw error instanceof ConstraintError ? refusal(error.message) : error;
  }
}

function checkedDirectory(text: string): string {
  const url = text.length <= MAX_TEXT_LENGTH && URL.canParse(text) ? new URL(text) : undefined;
  if (url?.username || url?.password) throw invalidArgument("the ACME directory's URL must have no user or password");
  if (url?.protocol !== "https:") {
    throw invalidArgument(`ACME directory ${quoted(text)} is not a URL such as https://ca.example.com/acme/directory`);
  }
  return url.href;
}

/** Keeps only the certificates, because everybody who may read the settings sees them, and a file may also have a key. */
function checkedRoots(text: string): string {
  if (text.length > MAX_ROOTS_BYTES) {
    throw invalidArgument(
      `the ACME roots take more than ${MAX_ROOTS_BYTES / 1024} KiB; give --acme-roots a file with only the root certificate of your ACME server`,
    );
  }
  const blocks = text.match(PEM_CERTIFICATE) ?? [];
  if (blocks.length === 0) throw invalidArgument("the ACME roots contain no certificate in PEM");
  const certificates = blocks.map((block, index) => {
    try {
      return new X509Certificate(block).toString();
    } catch {
      throw invalidArgument(
        `certificate ${index + 1} of the ACME roots is damaged; give --acme-roots a file with valid certificates in PEM`,
      );
    }
  });
  return certificates.join("");
}

function checkedSender(text: string): string {
  const prefix = checkedPrefix("PROXY protocol sender", text);
  if (!prefix.endsWith("/0")) return prefix;
  throw invalidArgument(
    `PROXY protocol sender ${prefix} would let every client forge its address; list only the load balancer's addresses`,
  );
}

function checkedPrefix(what: string, text: string): string {
  const range = /^[0-9a-f.:/]{1,50}$/i.test(text) ? rangeOf(text) : undefined;
  if (!range)
    throw invalidArgument(`${what} must be an IP address or a subnet such as 10.1.0.0/16, not ${quoted(text)}`);
  if (range.first !== parseAddress(text)?.value) {
    throw invalidArgument(
      `${what} ${text} is not the first address of its subnet; write the address without a prefix length, or write ${formatRange(range)}`,
    );
  }
  return range.first === range.last ? formatIp(range.family, range.first) : formatRange(range);
}
