import { DnsSettings, type IngressSettings } from "../../api/generated/tswarm/v1/ingress.js";
import { netmaskMistake } from "../../model/network/netmasks.js";
import { changeIngress, type SettingsChange } from "../../operations/ingress/configure.js";
import { requireIngress } from "../../operations/ingress/status.js";
import { nameList } from "../../operations/name-list.js";
import { addSwitch, type CommandDefinition, repeated } from "../command-maker.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader, nonEmpty, withoutUndefined } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { printMessage } from "../render/message.js";
import { printWarnings } from "../render/warnings.js";
import { readPem } from "../values/bounded-file.js";
import { parseConstraint } from "../values/text.js";
import { addAccessLogFlags, readAccessLogFlags } from "./access-log-flags.js";
import { printOutcome } from "./inspect.js";
import { checkSenders } from "./proxy-protocol.js";
import { laggards, printLaggards, waitForProxies } from "./wait.js";

/** A node reports these about itself, so a compromised one can claim any value. */
const SELF_REPORTED = /^\s*(node\.hostname|engine\.labels\.)/i;

const WITHOUT_ACME =
  "no public certificates will be requested, because no email address is set; " +
  "the HTTPS proxy uses only certificates from the cluster's private CA, and those that you store as secrets; " +
  `to use Let's Encrypt too, run "tsctl ingress enable --email ADDRESS"`;

/** Implements `tsctl ingress enable`. */
const enableIngress: Action = async (invocation) => {
  const { terminal } = invocation;
  const flags = new FlagReader(invocation.flags);
  const named = readNamedSettings(flags);
  const namedDns = readNamedDns(flags);
  const connection = await invocation.connect();
  const change = await changeIngress(connection, (stored) => {
    const settings = { ...stored, ...named, dns: changedDns(stored.dns, namedDns), isEnabled: true };
    if (settings.email !== "" || !(settings.acmeDirectory || settings.dns?.provider)) return settings;
    throw new UsageError(
      "--email is required to get certificates from an ACME authority such as Let's Encrypt; the address becomes the contact of the cluster's account with that authority",
    );
  });
  printWarnings(terminal, warningsOf(change, named));
  if (named.proxyProtocol?.senders.length) await checkSenders(invocation, connection);
  if (!flags.isSet("--quiet") && change.after.email === "") {
    if (!change.before.isEnabled) printMessage(terminal, WITHOUT_ACME);
  } else if (!flags.isSet("--quiet") && isNewAuthority(change)) {
    const authority = change.after.acmeDirectory ? new URL(change.after.acmeDirectory).host : "Let's Encrypt";
    terminal.writeError(`Enabling accepts the terms of service of ${authority}.\n`);
  }
  if (flags.isSet("--detach")) {
    printOutcome(invocation, await requireIngress(connection), "HTTPS proxy enabled.");
    return;
  }
  const status = await waitForProxies(invocation);
  const { settings, proxies } = status;
  if (!settings?.isEnabled)
    throw new CommandError(
      'the HTTPS proxy was enabled, but another user or script disabled it again while this command ran; to see the current settings, run "tsctl ingress inspect"',
    );
  if (proxies.length === 0) {
    const wanted = settings.constraints.join(" and ") || "its constraints";
    throw new CommandError(
      `the HTTPS proxy is enabled, but no node matches ${wanted}, so the proxy runs nowhere; label a node with "tsctl node update --label-add", or run this command again with another --constraint`,
    );
  }
  if (laggards(status).length > 0) {
    printLaggards(invocation, status);
    const serving = proxies.filter(({ isCurrent }) => isCurrent).length;
    const state =
      serving < proxies.length
        ? `it is ready on only ${serving} of ${proxies.length} nodes`
        : "it still runs on a node that no longer matches the constraints";
    throw new CommandError(
      `the HTTPS proxy is enabled, but ${state}; the nodes keep trying to apply the settings; to see the state of each node, run "tsctl ingress inspect"`,
    );
  }
  printOutcome(invocation, status, `HTTPS proxy enabled on ${nameList(proxies.map(({ hostname }) => hostname))}.`);
};

/** Reads the settings that the command line names. The manager validates them. @throws UsageError */
function readNamedSettings(flags: FlagReader): Partial<IngressSettings> {
  const senders = addressesOf(flags, "--proxy-protocol-from");
  return withoutUndefined({
    email: flags.value("--email", nonEmpty),
    constraints: listOf(flags, "--constraint", (text, flag) => [parseConstraint(text, flag)]),
    acmeDirectory: flags.value("--acme-directory", (text) => text),
    acmeRoots: flags.value("--acme-roots", (path, flag) => path && readCertificates(path, flag)),
    skipsUrlTest: flags.switched("--skip-url-test"),
    trustedProxies: addressesOf(flags, "--trusted-proxy"),
    proxyProtocol: senders && { senders },
    ...readAccessLogFlags(flags),
  });
}

function readNamedDns(flags: FlagReader): Partial<DnsSettings> {
  return withoutUndefined({
    provider: flags.value("--dns-provider", (text) => text),
    secret: flags.value("--dns-secret", (text) => text),
    endpoint: flags.value("--dns-endpoint", (text) => text),
    domains: listOf(flags, "--dns-domain"),
    resolvers: addressesOf(flags, "--dns-resolver"),
  });
}

/** Another provider does not inherit the secret and the endpoint, so that a token never goes to the wrong one. Without a provider nothing stays. */
function changedDns(stored: DnsSettings | undefined, named: Partial<DnsSettings>): DnsSettings | undefined {
  if (Object.keys(named).length === 0) return stored;
  const isSame = (named.provider ?? stored?.provider) === stored?.provider;
  const kept = named.provider === "" ? {} : isSame ? stored : { ...stored, secret: "", endpoint: "" };
  return DnsSettings.create({ ...kept, ...named });
}

/** @param parse by default it splits at commas and spaces */
function listOf(
  flags: FlagReader,
  flag: string,
  parse: (text: string, flag: string) => readonly string[] = (text) => text.trim().split(/[\s,]+/),
): readonly string[] | undefined {
  return flags.valuesIfGiven(flag, (text) => (text === "" ? [] : parse(text, flag)))?.flat();
}

/** @throws UsageError */
function addressesOf(flags: FlagReader, flag: string): readonly string[] | undefined {
  const mistake = netmaskMistake(flags.texts(flag).join());
  if (mistake !== undefined) throw new UsageError(`${flag}: ${mistake}`);
  return listOf(flags, flag);
}

/** Reads the certificates of a PEM file, so that a key beside them stays on this host. @throws UsageError */
function readCertificates(path: string, flag: string): string {
  const blocks = readPem(path, flag).match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g);
  if (!blocks) throw new UsageError(`${flag}: ${path} contains no certificate`);
  return blocks.join("\n");
}

function isNewAuthority({ before, after }: SettingsChange): boolean {
  return !before.isEnabled || before.email === "" || before.acmeDirectory !== after.acmeDirectory;
}

function warningsOf({ before, after }: SettingsChange, named: Partial<IngressSettings>): readonly string[] {
  const warnings: string[] = [];
  if (before.acmeDirectory !== after.acmeDirectory && after.acmeRoots !== "" && named.acmeRoots === undefined) {
    warnings.push(
      `only the root certificates that were set for the previous ACME directory are trusted; to trust the system's roots again, add --acme-roots ""`,
    );
  }
  const dropped = [
    ...before.constraints.filter((one) => !after.constraints.includes(one)),
    ...before.trustedProxies.filter((one) => !after.trustedProxies.includes(one)),
    ...(before.proxyProtocol?.senders ?? []).filter((one) => !after.proxyProtocol?.senders.includes(one)),
    ...(before.dns?.domains ?? []).filter(
      (one) => !after.dns?.domains.some((kept) => kept.toLowerCase().replace(/^\*\.|\.$/g, "") === one),
    ),
  ];
  if (dropped.length > 0)
    warnings.push(
      `these earlier values were removed from the settings of the HTTPS proxy: ${nameList(dropped)}; a repeatable flag replaces its whole list, so give all the values that you want to keep`,
    );
  if (named.constraints?.every((one) => SELF_REPORTED.test(one)) && named.constraints.length > 0) {
    warnings.push(
      "any node can make itself match this constraint, because it reports its own host name and engine labels; to keep the TLS keys away from untrusted nodes, use node.labels.* instead",
    );
  }
  if (named.trustedProxies?.some((one) => one.endsWith("/0"))) {
    warnings.push("--trusted-proxy: with a prefix of length 0, every client can forge its address");
  }
  const { secret, endpoint = "" } = after.dns ?? {};
  const isNewPair = secret !== before.dns?.secret || endpoint !== before.dns?.endpoint;
  if (secret && isNewPair && /^http:(?!\/\/(127\.[\d.]+|localhost|\[::1\])([:/]|$))/i.test(endpoint)) {
    warnings.push(`--dns-endpoint: secret ${secret} crosses the network unencrypted; use https`);
  }
  return warnings;
}

/** Defines `tsctl ingress enable` and its flags. */
export const INGRESS_ENABLE_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--email <address>", "Contact of the ACME account; the private CA needs none")
      .option("--constraint <constraint>", "Run the HTTPS proxy only on nodes that match (repeatable)", repeated)
      .option("--acme-directory <url>", "ACME directory, whose terms of service you accept (default: Let's Encrypt)")
      .option(
        "--acme-roots <path>",
        "PEM file with the root certificates to trust when connecting to the ACME directory",
      )
      .option(
        "--trusted-proxy <cidr>",
        "Trust the X-Forwarded-* headers of a proxy at this address or prefix (repeatable)",
        repeated,
      )
      .option(
        "--proxy-protocol-from <cidr>",
        "Require the PROXY protocol from a load balancer at this address or prefix (repeatable)",
        repeated,
      );
    addSwitch(
      command,
      "update",
      "skip-url-test",
      "Request certificates without first testing the challenge URL, for routers without hairpin NAT",
    );
    addAccessLogFlags(command);
    command
      .option("--dns-provider <name>", 'Use DNS-01 with "cloudflare", or with "httpreq" for any other provider')
      .option(
        "--dns-domain <domain>",
        "Use DNS-01 and wildcard certificates for this domain and its subdomains (repeatable)",
        repeated,
      )
      .option("--dns-secret <name>", "Secret with Cloudflare's API token, or with USER:PASSWORD for httpreq")
      .option("--dns-endpoint <url>", "URL of the httpreq server")
      .option(
        "--dns-resolver <address>",
        "DNS server that gives the same answers for the domains as the CA gets (repeatable)",
        repeated,
      )
      .option("-d, --detach", "Exit immediately instead of waiting for the HTTPS proxy")
      .option("-q, --quiet", "Suppress progress output");
  },
  helpText: `
Examples:
  tsctl ingress enable --email YOUR_EMAIL
  tsctl ingress enable --constraint node.labels.edge==true
  tsctl ingress enable --constraint "" --trusted-proxy 10.1.0.0/16
  tsctl ingress enable --dns-provider cloudflare --dns-secret cf-token \\
    --dns-domain example.com`,
  run: enableIngress,
};
