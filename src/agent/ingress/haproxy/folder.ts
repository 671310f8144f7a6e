/**
 * Keeps the files from which HAProxy starts equal to what it is to serve. The folder is in memory, so the calls do not block for long. HAProxy
 * can read the files, and change none.
 */
import {
  chmodSync,
  chownSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import type { RouteShare } from "../../../api/generated/tswarm/v1/ingress.js";
import { RouteRules } from "../../../api/generated/tswarm/v1/route_rules.js";
import { unlessMissing } from "../../../host/missing-file.js";
import { selfSignedCertificate } from "../../../security/pki/self-signed.js";
import { withoutDisguise } from "../disguised-routes.js";
import type { ProxySettings, ProxyWanted } from "../wanted.js";
import type { Config } from "./config.js";
import { PLACEHOLDER_NAME } from "./connection-rules.js";
import { HaproxyError } from "./haproxy-error.js";
import { GATES, gateLinks, PAUSE_SCRIPT } from "./hold.js";
import type { Layout } from "./layout.js";
import type { Outside } from "./outside.js";
import { MAP_NAMES, type Paths } from "./paths.js";
import { EMPTY_LEDGER, type Ledger } from "./request-ledger.js";
import { ACCESS_SCRIPT } from "./rules/access-script.js";
import { serverSettings, slotName } from "./servers.js";

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/** What a new agent needs besides HAProxy's own files. */
interface Notes {
  readonly "counts.json": Ledger;
  readonly "addresses.json": Outside["addresses"];
  readonly "wanted.json": Pick<ProxyWanted, "trustedProxies" | "senders" | "routes" | "challenges" | "isDrained"> & {
    readonly passwordFiles?: ProxyWanted["passwordFiles"];
    readonly hosts: readonly (readonly [host: string, id: string])[];
    readonly files: readonly (readonly [id: string, name: string])[];
  };
}

export class HaproxyFolder {
  /** What the files hold; undefined while that is not known. */
  #written: Layout | undefined;
  /** Whether each gate is open, as far as that is known. */
  readonly #gates = new Map<string, boolean>();
  #isClosed = false;

  constructor(
    private readonly paths: Paths,
    private config: Config,
    private readonly owner: Owner | undefined,
  ) {}

  /** Makes the next write a whole one. */
  forget(): void {
    this.#written = undefined;
    this.#gates.clear();
  }

  replaceConfig(config: Config): void {
    this.config = config;
    this.forget();
  }

  close(): void {
    this.#isClosed = true;
  }

  /** Writes what differs from the last call. A file is written before those that refer to it, and removed after them. */
  write(wanted: ProxyWanted, layout: Layout): void {
    if (this.#isClosed) throw new HaproxyError("the HTTPS proxy is being stopped");
    const before = this.#written;
    this.#written = undefined;
    if (!before) this.#makeFolders();
    const { roots, addresses } = layout.outside;
    if (roots && roots !== before?.outside.roots) this.#replace(this.paths.roots, roots.pem);
    if (addresses !== before?.outside.addresses) this.#writeNote("addresses.json", addresses);
    const backends = this.#writeBackends(layout, before);
    if (layout.certificates !== before?.certificates) this.#writeCertificates(layout, before);
    // At an open gate, a request for a held route would go round until it meets the limit.
    for (const gate of layout.closedGates) this.#setGate(gate, false);
    const maps = MAP_NAMES.filter((name) => layout.maps[name] !== before?.maps[name]);
    for (const name of maps) {
      this.#replace(this.paths.maps[name], [...layout.maps[name]].map(([key, value]) => `${key} ${value}\n`).join(""));
    }
    if (!before) this.#replace(this.paths.config, this.config.text);
    if (maps.length > 0 || layout.certificates !== before?.certificates) {
      const { trustedProxies, senders, routes, challenges, passwordFiles, isDrained } = wanted;
      const files = [...layout.certificates].map(([name, { id }]) => [id, name] as const);
      this.#writeNote("wanted.json", {
        trustedProxies,
        senders,
        routes,
        challenges,
        passwordFiles,
        isDrained,
        hosts: [...wanted.hosts],
        files,
      });
    }
    if (layout.certificates !== before?.certificates) removeOthers(this.paths.certificates, layout.certificates);
    if (!before) removeOthers(this.paths.backends, backends);
    for (const name of before?.backends.keys() ?? []) {
      if (!layout.backends.has(name)) rmSync(`${this.paths.backends}/${name}.cfg`, { force: true });
    }
    this.#written = layout;
  }

  /** Lets the requests go that have waited for routes which are no longer held. HAProxy must have those routes already. */
  openGates({ closedGates }: Layout): void {
    if (this.#isClosed) return;
    for (const gate of GATES) if (!closedGates.has(gate)) this.#setGate(gate, true);
  }

  /** Returns what was last written, without the certificates that were left out. */
  readSettings(): ProxySettings | undefined {
    const { paths } = this;
    const note = readNote(paths, "wanted.json");
    if (!note) return undefined;
    const { files, hosts, ...rest } = note;
    const certificates = new Map(files.map(([id, name]) => [id, readFileSync(`${paths.certificates}/${name}`)]));
    const routes = withoutDisguise(rest.routes).map((route) => ({ ...route, shares: route.shares.map(withAllFields) }));
    return {
      passwordFiles: [],
      ...rest,
      routes,
      hosts: new Map(hosts.filter(([, id]) => certificates.has(id))),
      certificates,
    };
  }

  readAddresses(): Outside["addresses"] {
    return readNote(this.paths, "addresses.json") ?? {};
  }

  readLedger(): Ledger {
    return readNote(this.paths, "counts.json") ?? EMPTY_LEDGER;
  }

  writeLedger(ledger: Ledger): void {
    if (!this.#isClosed) this.#writeNote("counts.json", ledger);
  }

  #makeFolders(): void {
    const { folder, backends, certificates, gates, sockets } = this.paths;
    for (const path of [folder, backends, certificates, gates, sockets]) {
      mkdirSync(path, { recursive: true });
      if (this.owner) chownSync(path, path === sockets ? this.owner.uid : -1, this.owner.gid);
      chmodSync(path, this.owner && path !== sockets ? 0o750 : 0o700);
    }
    // HAProxy makes the first certificate of a list its default, which cannot be removed.
    const { certificatePem, keyPem } = selfSignedCertificate(
      { commonName: PLACEHOLDER_NAME, dnsNames: ["invalid"] },
      Date.now(),
    );
    this.#replace(this.paths.placeholder, certificatePem + keyPem);
    this.#replace(this.paths.accessScript, ACCESS_SCRIPT);
    this.#replace(this.paths.pauseScript, PAUSE_SCRIPT);
  }

  /** @returns the files that it has written */
  #writeBackends(layout: Layout, before: Layout | undefined): Set<string> {
    const files = new Set<string>();
    const write = (backend: string, rules: string, exists: boolean): void => {
      const names = layout.servers.get(backend);
      if (exists && areEqual(names, before?.servers.get(backend))) return;
      const servers = [...(names ?? [])].map((name) => `  server ${name} ${serverSettings(name, this.paths)}\n`);
      this.#replace(`${this.paths.backends}/${backend}.cfg`, `backend ${backend}\n${rules}${servers.join("")}`);
      files.add(`${backend}.cfg`);
    };
    for (let index = 0; index < layout.poolSize; index++) write(slotName(index), "", index < (before?.poolSize ?? 0));
    for (const [backend, rules] of layout.backends) write(backend, rules, before?.backends.has(backend) === true);
    return files;
  }

  #writeCertificates(layout: Layout, before: Layout | undefined): void {
    const lines = [`${this.paths.placeholder} !*\n`];
    for (const [name, { filter, pem }] of layout.certificates) {
      const path = `${this.paths.certificates}/${name}`;
      if (!before?.certificates.has(name)) this.#replace(path, pem);
      lines.push(`${path} ${filter}\n`);
    }
    this.#replace(this.paths.certificateList, lines.join(""));
  }

  #setGate(gate: string, isOpen: boolean): void {
    if (this.#gates.get(gate) === isOpen) return;
    // A request that finds no link at all uses up its attempts at once.
    const next = `${this.paths.gates}/next`;
    for (const [link, socket] of gateLinks(this.paths, gate, isOpen)) {
      rmSync(next, { force: true });
      symlinkSync(socket, next);
      renameSync(next, link);
    }
    this.#gates.set(gate, isOpen);
  }

  #writeNote<Name extends keyof Notes>(name: Name, note: Notes[Name]): void {
    this.#replace(`${this.paths.folder}/${name}`, JSON.stringify(note));
  }

  #replace(path: string, text: string): void {
    const next = `${this.paths.folder}/next`;
    writeFileSync(next, text, { mode: 0o600 });
    if (this.owner) {
      chownSync(next, -1, this.owner.gid);
      chmodSync(next, 0o640);
    }
    renameSync(next, path);
  }
}

function readNote<Name extends keyof Notes>(paths: Paths, name: Name): Notes[Name] | undefined {
  return unlessMissing(() => JSON.parse(readFileSync(`${paths.folder}/${name}`, "utf8")) as Notes[Name]);
}

/** The rules that an earlier release has stored lack the fields that came later. */
function withAllFields(share: RouteShare): RouteShare {
  return share.rules ? { ...share, rules: RouteRules.fromPartial(share.rules) } : share;
}

function removeOthers(folder: string, kept: { has(name: string): boolean }): void {
  for (const name of readdirSync(folder)) if (!kept.has(name)) rmSync(`${folder}/${name}`);
}

function areEqual(a: ReadonlySet<string> | undefined, b: ReadonlySet<string> | undefined): boolean {
  return (a?.size ?? 0) === (b?.size ?? 0) && [...(a ?? [])].every((name) => b?.has(name));
}
