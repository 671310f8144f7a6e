/** Turns the middlewares that routers name into settings, policies and secrets. */
import { getOrAdd } from "../../async/get-or-add.js";
import { REQUEST_HEADER_PREFIX, settingProblem } from "../../model/ingress/http-settings.js";
import type { TraefikConfig } from "../../model/traefik/config.js";
import { ACCESS_KEYS, type Middleware, policyName, readMiddleware } from "../../model/traefik/middlewares.js";
import type { Input } from "./sources.js";

/** The URL of a login service in the cluster. */
const LOGIN_URL = /^(https?:\/\/)([\w-]+)((?:[:/].*)?)$/s;

/** A route that lacks one of these keys admits no further client. */
const ADMITS_NOBODY = /^(?:header\.|hsts$|cors$)/;

/** Why a route stays closed. */
export interface ClosedReason {
  /** The end of the name of a policy that does not exist. */
  readonly name: string;
  readonly text: string;
  /** Whether the router may keep somebody out. */
  readonly restricts: boolean;
  /** Whether a definition was not found, which a further file of Traefik may have. */
  readonly lacksFile?: boolean;
}

/** A middleware, or a chain of them. */
export interface Policy {
  readonly name: string;
  readonly members: readonly Middleware[];
  readonly settings: ReadonlyMap<string, string>;
  readonly closedReasons: readonly ClosedReason[];
  readonly remarks: readonly string[];
  /** The commands that create its secrets. */
  readonly secrets: readonly string[];
  /** Whether its login service has the short name of a Compose file, which only the labels of that stack can use. */
  readonly needsStack: boolean;
}

export class Policies {
  readonly #config: TraefikConfig;
  readonly #input: Input;
  readonly #byReference = new Map<string, Policy>();
  /** What each name has been given to. */
  readonly #owners = new Map<string, string>();

  constructor(config: TraefikConfig, input: Input) {
    this.#config = config;
    this.#input = input;
  }

  of(reference: string): Policy {
    return getOrAdd(this.#byReference, reference.replace(/@(?:swarm|docker)$/, ""), () => {
      const name = this.#nameOf(reference);
      const members = readMiddleware(this.#config, reference);
      const secrets = members.flatMap((one) => this.#complete(one));
      const settings = new Map<string, string>();
      const clashes = members.flatMap((one) => addSettings(settings, one.settings));
      const about = (texts: (one: Middleware) => readonly string[]) =>
        members.flatMap((one) => texts(one).map((text) => `the middleware ${one.name} ${text}`));
      const faults = [
        ...about(({ faults }) => faults),
        ...clashes.map((key) => `the chain ${reference} needs ${key} twice`),
      ];
      const lacksFile = members.some(({ source }) => !source);
      const closedReasons = faults.map((text) => ({ name, text, restricts: true, lacksFile }));
      const login = LOGIN_URL.exec(settings.get("forward-auth") ?? "")?.[2] ?? "";
      const needsStack = this.#input.isCompose && this.#input.serviceAt(login) !== undefined;
      return { name, members, settings, closedReasons, remarks: about(({ remarks }) => remarks), secrets, needsStack };
    });
  }

  /** `auth` and `auth@file` are two middlewares, and must not become one policy or one secret. */
  #nameOf(reference: string): string {
    const id = reference.replace(/@(?:swarm|docker)$/, "");
    const wanted = policyName(this.#input.variables.named(reference));
    let name = wanted;
    for (let count = 2; getOrAdd(this.#owners, name, () => id) !== id; count++) name = `${wanted}-${count}`;
    return name;
  }

  /** Names a middleware's secret and its login service, and drops the values that a route cannot have. @returns the command for the secret */
  #complete({ name, source, settings, users, faults, remarks }: Middleware): readonly string[] {
    const { variables, serviceAt } = this.#input;
    const secret = users && `${this.#nameOf(source?.isFile && !name.includes("@") ? `${name}@file` : name)}-users`;
    if (secret) settings.set("basic-auth", `secret:${secret}`);
    const [, scheme, host, rest] = LOGIN_URL.exec(settings.get("forward-auth") ?? "") ?? [];
    const service = host && serviceAt(host);
    if (service) settings.set("forward-auth", scheme + service + rest);
    else if (host)
      remarks.push(
        `sends its forwardAuth requests to ${host}, which was not found as a service; write the full name of that service, such as STACK_${host}, and give it a route`,
      );
    for (const [key, value] of settings) {
      if (!settingProblem(key, variables.sample(key, value))) continue;
      // The value may have a password in it.
      (ADMITS_NOBODY.test(key) ? remarks : faults).push(`has a value that ${key} cannot take`);
      settings.delete(key);
    }
    if (!users || !secret) return [];
    const lines = `printf '%s\\n' ${users.lines.map((line) => variables.forShell(line)).join(" ")}`;
    if (users.file === undefined) return [`${lines} | tsctl secret create ${secret} -`];
    remarks.push(
      `reads its users from the file ${users.file} in Traefik's container; copy that file out of the container, because the secret ${secret} is created from it`,
    );
    const file = variables.forShell(users.file);
    return [
      users.lines.length > 0
        ? `${lines} | cat - ${file} | tsctl secret create ${secret} -`
        : `tsctl secret create ${secret} ${file}`,
    ];
  }
}

/** A route changes request headers last. That differs where Traefik did it before a check that reads them. */
export function orderFaults(members: readonly Middleware[]): readonly string[] {
  return members.flatMap(({ name, settings }, at) => {
    const changes = (header: string) =>
      [...settings.keys()].some((key) => key.startsWith(REQUEST_HEADER_PREFIX + header));
    const check = members
      .slice(at + 1)
      .find((one) => (one.settings.has("forward-auth") && changes("")) || (one.users && changes("authorization")));
    return check
      ? `the middleware ${name} changes request headers before ${check.name} checks them, but a route changes them only after the check`
      : [];
  });
}

/** Adds the settings of a later middleware. The first one has the last word on a response, and the last one on a request. @returns the keys for which that would lose a rule */
export function addSettings(settings: Map<string, string>, later: ReadonlyMap<string, string>): readonly string[] {
  for (const [key, value] of later) {
    if (!settings.has(key) || key.startsWith(REQUEST_HEADER_PREFIX)) settings.set(key, value);
  }
  return [...ACCESS_KEYS, "rate-limit"].filter((key) => later.has(key) && later.get(key) !== settings.get(key));
}
