/** Converts Traefik's labels into those of routes. What cannot be converted is left out or closed, and never open to more clients than before. */
import { HttpLabelError, parseHttpRouting } from "../../model/http-routes.js";
import { isOfPart, readBoolean, readConfig, type Source } from "../../model/traefik/config.js";
import { Destinations } from "./destinations.js";
import { type Draft, draftsOf } from "./drafts.js";
import type { KeptVariables } from "./kept-variables.js";
import { labelKey, labelsOf, type RouteLabel, sharedPolicies } from "./labels.js";
import { type Settled, settleOverlaps } from "./overlaps.js";
import { frontNotes } from "./own-files.js";
import { Policies } from "./policies.js";
import type { Input, Subject } from "./sources.js";

export interface Note {
  /** With "closed" and "missing" something was not converted. A "remark" is about what was. */
  readonly kind: "closed" | "missing" | "remark";
  readonly text: string;
}

export interface ConvertedService {
  readonly subject: Subject;
  readonly labels: readonly RouteLabel[];
}

export interface Conversion {
  readonly services: readonly ConvertedService[];
  /** They create the secrets and the policies that the labels name. */
  readonly commands: readonly string[];
  readonly notes: readonly Note[];
}

/** These only tell Traefik how to reach the tasks. */
const NEEDLESS = /^(?:enable|(?:docker|swarm)\.(?:network|lbswarm))$/i;
const VERSION_1 = /^(?:[\w-]+\.)?(?:frontend\.|backend(?:\.|$)|port$|protocol$|weight$)/i;

export function convert(input: Input): Conversion {
  const { variables } = input;
  const startup = input.sources.flatMap((source) => source.startup);
  const isOptIn = startup.some(([key, value]) => /\.exposedbydefault$/i.test(key) && readBoolean(value) === false);
  const isEnabled = ({ isFile, pairs }: Source) => {
    const value = pairs.find(([key]) => key.toLowerCase() === "enable")?.[1];
    return isFile || (value === undefined ? !isOptIn : readBoolean(value) !== false);
  };
  const config = readConfig(input.sources.map((source) => (isEnabled(source) ? source : { ...source, pairs: [] })));
  const constraints = new Set(startup.flatMap(([key, value]) => (/\.constraints$/i.test(key) ? value : [])));
  const context = {
    config,
    variables,
    policies: new Policies(config, input),
    destinations: new Destinations(config, input),
    hasSeveralTraefiks: constraints.size > 1,
  };
  const routers = config.routers.filter(({ options }) => !/^(?!noop@).*@internal$/.test(options.get("service") ?? ""));
  const { routes, leftOut } = settleOverlaps(
    routers.flatMap((router) => draftsOf(context, router)),
    variables,
  );
  const notes: Note[] = [];
  const printed: Draft[] = [];
  const subjects = [...input.subjects, ...(input.hasFileRouters ? context.destinations.carriers : [])];
  const services = subjects.flatMap((subject) => {
    const { source } = subject;
    const note = (kind: Note["kind"], text: string) => notes.push({ kind, text: `service ${source.name}: ${text}` });
    const own = routes.filter(({ owner }) => owner === source);
    const labels = labelsOf(own, variables);
    const refusal = refusalOf(labels, variables);
    if (isEnabled(source)) for (const { kind, text } of labelNotes(source, own.length > 0)) note(kind, text);
    else if (source.pairs.some(([key]) => isOfPart(key)))
      note("remark", "it is skipped, since traefik.enable is not true");
    for (const router of config.routers.filter((one) => one.source === source && !routers.includes(one))) {
      note("remark", `router ${router.name} is skipped, since it leads to Traefik itself`);
    }
    for (const [{ router, owner }, why] of leftOut)
      if (owner === source) note("missing", `router ${router.name} is left out: ${why}`);
    for (const { router, owner } of routes) {
      const isElsewhere = router.source === source && !input.subjects.some((one) => one.source === owner);
      if (isElsewhere)
        note(
          "missing",
          `router ${router.name} is left out: its route belongs to the service ${owner?.name}: convert that too`,
        );
    }
    if (refusal) note("missing", `its routers are left out: ${refusal}`);
    if (refusal || own.length === 0) return [];
    for (const { router, closures, missing, remarks } of own) {
      for (const { text } of closures) note("closed", `router ${router.name} stays closed: ${text}`);
      for (const text of missing) note("missing", text);
      for (const text of remarks) note("remark", `router ${router.name}: ${text}`);
    }
    if (subject.hasRoutes) note("remark", "it has labels of routes already: remove those that these do not replace");
    printed.push(...own);
    return { subject, labels };
  });
  const usesDns = [...startup, ...printed.flatMap(({ router }) => [...router.options])].some(
    ([key, value]) => /\.dnschallenge/i.test(key) || (key.includes("tls.domains") && value.includes("*")),
  );
  const remarks = [
    ...(usesDns
      ? ['Traefik gets certificates by DNS: for the same, see --dns-provider of "tsctl ingress enable"']
      : []),
    ...(printed.length > 0 && config.entryPoints.size === 0 ? [NO_ENTRY_POINTS] : []),
    ...(variables.used.size > 0
      ? [`the result depends on the present values of ${[...variables.used].join(", ")}`]
      : []),
  ];
  notes.push(...fileNotes(input, { routes, leftOut }, subjects), ...frontNotes(startup));
  notes.push(...remarks.map((text): Note => ({ kind: "remark", text })));
  const distinct = new Map(notes.map(({ kind, text }) => [text, { kind, text: variables.shown(text) }]));
  return { services, commands: commandsFor(printed, variables), notes: [...distinct.values()] };
}

const NO_ENTRY_POINTS =
  "Traefik's entry points were not found, and may add middlewares to all routers: name the file that has them with --traefik-file";

/** Says what becomes of the routers in Traefik's own files. */
function fileNotes(input: Input, { routes, leftOut }: Settled, subjects: readonly Subject[]): readonly Note[] {
  const notes = input.unread.map(
    (text): Note => ({ kind: "missing", text: `a config of Traefik is left out: ${text}` }),
  );
  const shown = new Set<Source | undefined>(subjects.map(({ source }) => source));
  const elsewhere = routes.filter(({ router, owner }) => router.source.isFile && !shown.has(owner));
  if (!input.hasFileRouters) {
    const text = "Traefik's files have routers too: name no service to convert them";
    return elsewhere.length > 0 ? [...notes, { kind: "remark", text }] : notes;
  }
  for (const [{ router, owner }, why] of leftOut) {
    if (!owner)
      notes.push({ kind: "missing", text: `${router.source.name}: router ${router.name} is left out: ${why}` });
  }
  for (const { router, owner } of elsewhere) {
    const text = `${router.source.name}: the route of the router ${router.name} belongs to the service ${owner?.name}: convert that too`;
    notes.push({ kind: "remark", text });
  }
  for (const { name, isFile, pairs } of input.sources) {
    if (isFile && pairs.some(([key]) => /^(?:tcp|udp)\.routers\./i.test(key)))
      notes.push({ kind: "missing", text: `${name}: its routers for TCP or UDP have no equivalent` });
  }
  if (routes.some(({ owner }) => subjects.some(({ source, isNew }) => isNew && source === owner))) {
    const text = "the services route-… run no task, and only carry the routers of Traefik's files";
    notes.push({ kind: "remark", text: input.isCompose ? `${text}: keep them in one stack only` : text });
  }
  return notes;
}

/** Lists the labels that belong to no router for HTTP. */
function labelNotes({ pairs }: Source, isRouted: boolean): readonly Note[] {
  const keys = pairs.map(([key]) => key);
  const notes = keys.flatMap((key): Note | [] => {
    if (isOfPart(key) || NEEDLESS.test(key)) return [];
    const [, protocol] = /^(tcp|udp)\./i.exec(key) ?? [];
    if (protocol)
      return {
        kind: "missing",
        text: `its routers for ${protocol.toUpperCase()} have no equivalent: publish the port instead`,
      };
    if (VERSION_1.test(key)) return { kind: "missing", text: "it has labels of Traefik 1, which are not converted" };
    if (/^https?\./i.test(key)) return { kind: "missing", text: `the label traefik.${key} is unknown` };
    return {
      kind: "remark",
      text: `the label traefik.${key} is ignored`,
    };
  });
  const has = (pattern: RegExp) => keys.some((key) => pattern.test(key));
  const hasDefaultRule =
    !isRouted &&
    has(/^(?:enable$|http\.services\.)/i) &&
    !has(/^(?:http\.(?:routers|middlewares)|tcp|udp)\./i) &&
    !has(VERSION_1);
  return hasDefaultRule
    ? [...notes, { kind: "missing", text: "it has no router, so its host name is not known" }]
    : notes;
}

/** Returns why the cluster would refuse the labels, as for too many hosts. */
function refusalOf(labels: readonly RouteLabel[], variables: KeptVariables): string | undefined {
  try {
    parseHttpRouting(Object.fromEntries(labels.map(({ label, key, value }) => [label, variables.sample(key, value)])));
    return undefined;
  } catch (error) {
    if (error instanceof HttpLabelError) return error.message;
    throw error;
  }
}

function commandsFor(routes: readonly Draft[], variables: KeptVariables): readonly string[] {
  const secrets = routes.flatMap(({ policies }) => policies.flatMap((policy) => policy.secrets));
  const policies = routes.flatMap(sharedPolicies).map(({ name, settings }) => {
    const words = [...settings].map(([key, value]) => variables.forShell(`${labelKey(key)}=${value}`));
    return `tsctl ingress policy set ${name} ${words.join(" ")}`;
  });
  return [...new Set([...secrets, ...policies])];
}
