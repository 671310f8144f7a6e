/** Converts Traefik's labels into those of routes. What cannot be converted is left out or closed, and never open to more clients than before. */
import { getOrAdd } from "../../async/get-or-add.js";
import { HttpLabelError, parseHttpRouting } from "../../model/ingress/http-routes.js";
import { isOfPart, type Part, readConfig, type Source, type TraefikConfig } from "../../model/traefik/config.js";
import { admissionsOf } from "./admission.js";
import { Destinations } from "./destinations.js";
import { DOUBT, type Draft, draftsOf, isInternal } from "./drafts.js";
import { type Assumptions, EntryPoints } from "./entry-points.js";
import { frontNotes } from "./front-notes.js";
import type { KeptVariables } from "./kept-variables.js";
import { labelKey, labelsOf, type RouteLabel, sharedPolicies } from "./labels.js";
import { type Settled, settleOverlaps } from "./overlaps.js";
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
  /** Whether a note is about a definition that was not found, which a further file of Traefik may have. */
  readonly lacksFiles: boolean;
  /** Whether all routes stay closed because Traefik's own settings are not known. */
  readonly lacksSettings: boolean;
}

/** These only tell Traefik how to reach the tasks. */
const NEEDLESS = /^(?:enable|(?:docker|swarm)\.(?:network|lbswarm))$/i;
const VERSION_1 = /^(?:[\w-]+\.)?(?:frontend\.|backend(?:\.|$)|port$|protocol$|weight$)/i;

export function convert(input: Input, assumptions: Assumptions): Conversion {
  const { variables } = input;
  const startup = input.sources.flatMap((source) => source.startup);
  const admissions = admissionsOf(input.sources, variables);
  const config = readConfig(input.sources.map((one) => (admissions.get(one)!.skippedBy ? { ...one, pairs: [] } : one)));
  const context = {
    config,
    variables,
    admissions,
    clashing: clashingRouters(config),
    policies: new Policies(config, input),
    destinations: new Destinations(config, input),
    entryPoints: new EntryPoints(input.sources, config, assumptions),
  };
  const isDropped = (router: Part) => context.destinations.isAmbiguous(router);
  const namesakes = dashboardNamesakes(config.routers, input);
  const drafts = config.routers.flatMap((router) =>
    isDropped(router) || namesakes.has(router) ? [] : draftsOf(context, router),
  );
  const subjects = [...input.subjects, ...(input.hasFileRouters ? context.destinations.carriers : [])];
  const settled = settle(drafts, subjects, variables);
  const { routes, leftOut, unused, results } = settled;
  const served = new Set(routes.map(({ router }) => router));
  const notesBySource = new Map<Source | undefined, Note[]>();
  const add = (source: Source | undefined, kind: Note["kind"], { name }: Part, text: string) =>
    getOrAdd(notesBySource, source, () => []).push({ kind, text: `router ${name} ${text}` });
  for (const router of config.routers.filter((one) => isInternal(one) && !served.has(one)))
    add(
      router.source,
      "remark",
      router,
      "is skipped, since it serves one of Traefik's internal services, such as the dashboard",
    );
  for (const router of config.routers.filter(isDropped))
    add(
      router.source,
      "remark",
      router,
      "is skipped, as Traefik skips it, since the labels define several Traefik services and the router names none",
    );
  for (const [{ router, owner }, why] of leftOut)
    add(owner, "missing", router, `is ${served.has(router) ? "partly " : ""}left out: ${why}`);
  for (const { router, owner } of unused.filter((one) => !isInternal(one.router)))
    add(owner, "remark", router, "is skipped, since Traefik gives all of its requests to other routers");
  for (const { router, owner } of routes.filter((one) => one.owner && !results.has(one.owner)))
    add(
      router.source,
      "missing",
      router,
      `is left out, since its route belongs to the service ${owner?.name}; convert that service too`,
    );
  const notes = context.entryPoints.unknownNames.map(
    (name): Note => ({ kind: "missing", text: `--public-entry-point ${name}: Traefik has no such entry point` }),
  );
  const printed: Draft[] = [];
  const services = subjects.flatMap((subject) => {
    const { source } = subject;
    const note = (kind: Note["kind"], text: string) => notes.push({ kind, text: `service ${source.name}: ${text}` });
    const { own, labels, refusal } = results.get(source)!;
    const { skippedBy } = admissions.get(source) ?? {};
    if (!skippedBy) for (const { kind, text } of labelNotes(source, own.length > 0)) note(kind, text);
    else if (source.pairs.some(([key]) => isOfPart(key))) {
      if (skippedBy === "enable") note("remark", "it is skipped, since traefik.enable is not true");
      else
        note(
          "missing",
          "it is left out, since it does not match Traefik's constraints; another Traefik may serve it privately",
        );
    }
    for (const { kind, text } of notesBySource.get(source) ?? []) note(kind, text);
    if (refusal) note("missing", `its routers are left out: ${refusal}`);
    if (refusal || own.length === 0) return [];
    for (const { router, closedReasons, missing, remarks, policies } of own) {
      for (const text of policies.flatMap((one) => one.remarks)) notes.push({ kind: "remark", text });
      for (const { name, text } of closedReasons) {
        if (name === DOUBT)
          notes.push({
            kind: "closed",
            text: `all routes stay closed: ${text}, so access restrictions that are set there could be lost`,
          });
        else note("closed", `router ${router.name} stays closed: ${text}`);
      }
      for (const text of missing) note("missing", text);
      for (const text of remarks) note("remark", `router ${router.name}: ${text}`);
    }
    if (subject.hasRoutes)
      note(
        "remark",
        "the service already has tswarm route labels; when you add the converted labels, remove those of its present route labels that they do not overwrite",
      );
    printed.push(...own);
    return { subject, labels };
  });
  const usesDns = [...startup, ...printed.flatMap(({ router }) => [...router.options])].some(
    ([key, value]) => /\.dnschallenge/i.test(key) || (key.includes("tls.domains") && value.includes("*")),
  );
  const remarks = [
    ...(usesDns
      ? ['Traefik gets certificates by DNS challenges; to do the same, see --dns-provider of "tsctl ingress enable"']
      : []),
    ...(variables.used.size > 0
      ? [
          `the conversion used the present values of the variables ${[...variables.used].join(", ")}; if those values change, convert again`,
        ]
      : []),
  ];
  notes.push(...fileNotes(input, settled, subjects), ...frontNotes(startup));
  notes.push(...remarks.map((text): Note => ({ kind: "remark", text })));
  const distinct = new Map(notes.map(({ kind, text }) => [text, { kind, text: variables.shown(text) }]));
  const reasons = printed.flatMap(({ closedReasons }) => closedReasons);
  return {
    services,
    commands: commandsFor(printed, variables),
    notes: [...distinct.values()],
    lacksFiles: reasons.some((one) => one.lacksFile) || (input.hasFileRouters && leftOut.some(([, , lacks]) => lacks)),
    lacksSettings: reasons.some(({ name }) => name === DOUBT),
  };
}

/**
 * Stacks often use one variable, such as DOMAIN, with different values. That must be so where Traefik's dashboard, in another stack, has the same rule
 * and no priority, since Traefik could not serve both.
 */
function dashboardNamesakes(routers: readonly Part[], { subjects, variables }: Input): ReadonlySet<Part> {
  const own = new Set(subjects.map(({ source }) => source));
  const ruleOf = ({ options }: Part) => (options.has("priority") ? "" : (options.get("rule") ?? ""));
  const rules = new Set(routers.filter(({ source }) => own.has(source)).map(ruleOf));
  const others = routers.filter(
    (one) => !own.has(one.source) && rules.has(ruleOf(one)) && variables.shown(ruleOf(one)) !== ruleOf(one),
  );
  const dashboards = new Set(others.filter(isInternal).map(({ source }) => source));
  return new Set(others.filter(({ source }) => dashboards.has(source)));
}

interface Result {
  readonly own: readonly Draft[];
  readonly labels: readonly RouteLabel[];
  readonly refusal: string | undefined;
}

/** A service whose labels would be refused has no routes, so the others are settled again without it. */
function settle(
  drafts: readonly Draft[],
  subjects: readonly Subject[],
  variables: KeptVariables,
): Settled & { readonly results: ReadonlyMap<Source | undefined, Result> } {
  const results = new Map<Source | undefined, Result>();
  const printed = new Set<Source | undefined>(subjects.map(({ source }) => source));
  for (;;) {
    const settled = settleOverlaps(drafts, variables, ({ owner }) => printed.has(owner));
    const byOwner = new Map<Source | undefined, Draft[]>();
    for (const route of settled.routes) getOrAdd(byOwner, route.owner, () => []).push(route);
    const count = printed.size;
    for (const source of printed) {
      const own = byOwner.get(source) ?? [];
      const labels = labelsOf(own, variables);
      const refusal = refusalOf(labels, variables);
      results.set(source, { own, labels, refusal });
      if (refusal) printed.delete(source);
    }
    if (printed.size === count) return { ...settled, results };
  }
}

/** Traefik drops a router that two services define differently, and of two files it takes one. */
function clashingRouters({ routers }: TraefikConfig): ReadonlySet<Part> {
  const byName = new Map<string, Part[]>();
  for (const one of routers) getOrAdd(byName, `${one.source.isFile} ${one.name}`, () => []).push(one);
  const textOf = ({ options, source }: Part) =>
    JSON.stringify([[...options].sort(), options.has("service") || source.name]);
  return new Set([...byName.values()].filter((same) => new Set(same.map(textOf)).size > 1).flat());
}

/** Says what becomes of the routers in Traefik's own files. */
function fileNotes(input: Input, { routes, leftOut }: Settled, subjects: readonly Subject[]): readonly Note[] {
  const notes = input.unread.map(
    (text): Note => ({ kind: "missing", text: `a config of Traefik is left out: ${text}` }),
  );
  const shown = new Set<Source | undefined>(subjects.map(({ source }) => source));
  const elsewhere = routes.filter(({ router, owner }) => router.source.isFile && owner && !shown.has(owner));
  if (!input.hasFileRouters) {
    const text = "Traefik's files have routers too; to convert those, run the command without a service name";
    return elsewhere.length > 0 ? [...notes, { kind: "remark", text }] : notes;
  }
  for (const [{ router, owner }, why] of leftOut) {
    if (!owner)
      notes.push({ kind: "missing", text: `${router.source.name}: router ${router.name} is left out: ${why}` });
  }
  for (const { router, owner } of elsewhere) {
    const text = `${router.source.name}: the route of the router ${router.name} belongs to the service ${owner?.name}; convert that service too`;
    notes.push({ kind: "remark", text });
  }
  for (const { name, isFile, pairs } of input.sources) {
    if (isFile && pairs.some(([key]) => /^(?:tcp|udp)\.routers\./i.test(key)))
      notes.push({ kind: "missing", text: `${name}: its routers for TCP or UDP have no equivalent` });
  }
  if (routes.some(({ owner }) => subjects.some(({ source, isNew }) => isNew && source === owner))) {
    const text =
      "the new services named route-… run no containers, and exist only to hold the route labels for the routers in Traefik's configuration files";
    notes.push({ kind: "remark", text: input.isCompose ? `${text}; keep these services in one stack only` : text });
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
        text: `its routers for ${protocol.toUpperCase()} have no equivalent; publish the port instead`,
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
    ? [
        ...notes,
        {
          kind: "missing",
          text: "its labels define no Traefik router, so the host name for a route is not known; add the route labels by hand",
        },
      ]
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
