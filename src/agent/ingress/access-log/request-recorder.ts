/** Takes what a node's HAProxy reports about requests: it counts refusals and failures, and writes the access log while that is on. */

import { closeSync, openSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import { close } from "../../../../native-bindings/libc.js";
import { namespaceInode } from "../../../../netns/namespace.js";
import type { AccessLogConfig, ProxyRecords, RefusedSender } from "../../../api/generated/tswarm/v1/access_log.js";
import type { RequestCounts } from "../../../api/generated/tswarm/v1/ingress.js";
import { attempt } from "../../../async/attempt.js";
import { within } from "../../../async/timeout.js";
import { readIfExists } from "../../../host/missing-file.js";
import type { Log } from "../../../log/log.js";
import { hostName, MAX_REFUSAL_COUNTS, type Refusal, wildcardOf } from "../../../model/ingress/access-log.js";
import { counted } from "../../../model/text/format.js";
import type { SocketKeeper } from "../../dns/keeper/socket-keeper.js";
import { replaceStateFileSync } from "../../state-file.js";
import { observeLastHeader } from "../haproxy/failed-connections.js";
import type { Logged } from "../haproxy/request-ledger.js";
import type { ProxySettings } from "../wanted.js";
import { FailureCounter } from "./failure-counter.js";
import { HourCounts, type Steps } from "./hour-counts.js";
import { LineMaker, type OnRefusal } from "./line-maker.js";
import { LogFile } from "./log-file.js";
import { LogSocket } from "./log-socket.js";
import { type SenderNote, SenderWatch } from "./sender-watch.js";

export interface RecorderOptions {
  readonly nodeName: string;
  /** The access log. */
  readonly path: string;
  /** A file in memory, which carries the counts to the next agent. */
  readonly notePath: string;
  /** The namespace file of the ingress sandbox. */
  readonly namespacePath: string;
  /** Holds the socket while the agent restarts. It is a process, so only an access log is worth it. */
  readonly keeper: Pick<SocketKeeper, "take" | "keep" | "release" | "leave"> | undefined;
  readonly log: Log;
}

export interface RecorderTotals {
  readonly refusals: Readonly<Partial<Record<Refusal, number>>>;
  readonly lostLines: number;
}

interface Note extends RecorderTotals {
  readonly config: AccessLogConfig | undefined;
  readonly recentRefusals: Steps;
  readonly recentLosses: Steps;
  /** How many of the socket's drops are accounted for. */
  readonly drops: number;
  readonly senders?: SenderNote;
}

type Followed = Pick<ProxySettings, "routes" | "accessLog"> &
  Partial<Pick<ProxySettings, "trustedProxies" | "senders">>;

const POLL_MS = { busy: 50, idle: 250 };
/** The agent's other work waits while a batch is read. */
const BATCH_LINES = 1000;
/** How long an agent that stops waits for the disk. */
const FLUSH_LIMIT_MS = 2000;
/** The keeper knows sockets by the inode number of their namespace, which has 32 bits. This keeps ours apart from a resolver's. */
const KEEPER_OFFSET = 2 ** 32;

export class RequestRecorder {
  readonly #options: RecorderOptions;
  readonly #file: LogFile;
  /** The socket that the keeper had for the present sandbox. */
  #inherited: Promise<{ readonly inode: number; readonly socket: LogSocket } | undefined> | undefined;
  #open: { readonly inode: number; readonly socket: LogSocket; isKept: boolean } | undefined;
  #timer: NodeJS.Timeout | undefined;
  #settings: Followed | undefined;
  #config: AccessLogConfig | undefined;
  #hosts: ReadonlySet<string> = new Set();
  #maker: LineMaker;
  readonly #failures = new FailureCounter();
  readonly #refusals: Partial<Record<Refusal, number>>;
  readonly #recentRefusals: HourCounts;
  /** By their reason. */
  readonly #recentLosses: HourCounts;
  /** Those that the file does not mention yet. */
  readonly #untold = new Map<string, number>();
  readonly #senders: SenderWatch;
  #refusedSenders: readonly RefusedSender[] = [];
  /** The number of malformed requests at the last look, and the id of the last header among them. */
  #looked: { readonly count?: number; readonly id?: string };
  #lostLines: number;
  #drops: number;
  #socketProblem = "";
  /** Why the last write has failed. */
  #failure = "";
  #isClosed = false;

  /** It must be made before the keeper is told to release the sockets that nobody has taken. */
  constructor(options: RecorderOptions) {
    this.#options = options;
    this.#file = new LogFile(options.path, (lines, failure) => this.#written(lines, failure));
    const note = attempt(() => JSON.parse(readIfExists(options.notePath) ?? "") as Note);
    this.#config = note?.config;
    this.#refusals = { ...note?.refusals };
    this.#recentRefusals = new HourCounts(note?.recentRefusals);
    this.#recentLosses = new HourCounts(note?.recentLosses);
    this.#senders = new SenderWatch(note?.senders);
    this.#looked = { count: this.#refusals["unreadable-request"] };
    this.#lostLines = note?.lostLines ?? 0;
    this.#drops = note?.drops ?? 0;
    this.#maker = this.#newMaker();
    const inode = note?.config && namespaceInode(options.namespacePath);
    if (inode === undefined) return;
    this.#inherited = options.keeper?.take(inode + KEEPER_OFFSET).then((kept) => {
      if (kept) close(kept.tcp);
      return kept && { inode, socket: new LogSocket(kept.udp) };
    });
  }

  get path(): string {
    return this.#options.path;
  }

  /** The last config of the access log, also that of an earlier agent. */
  get config(): AccessLogConfig | undefined {
    return this.#config;
  }

  /** Why lines are lost at present; empty when they are not. */
  get problem(): string {
    return this.#config ? this.#socketProblem || this.#failure : "";
  }

  get totals(): RecorderTotals {
    return { refusals: this.#refusals, lostLines: this.#lostLines };
  }

  /** Must be called before HAProxy is started or changed. It never throws, since requests matter more than their record. */
  async follow(settings: Followed, isProxyRunning: boolean): Promise<void> {
    if (settings.routes !== this.#settings?.routes || settings.accessLog !== this.#settings.accessLog) {
      this.#read();
      this.#hosts = new Set(settings.routes.map(({ host }) => host));
      this.#failures.follow(settings.routes);
    }
    // The operator has followed the advice of `why`. If in vain, the count rises again.
    if (this.#settings && !isDeepStrictEqual(settings.trustedProxies, this.#settings.trustedProxies)) {
      this.#read();
      this.#recentRefusals.forget("redirect-loop");
    }
    const hasLogged = isProxyRunning && this.#config !== undefined && this.#settings === undefined;
    if (settings.accessLog !== this.#config) {
      this.#config = settings.accessLog;
      this.#maker = this.#newMaker();
      // Programs that follow the file want it to exist.
      if (this.#config) this.#file.append(Buffer.alloc(0), 0);
      this.#save();
    }
    this.#settings = settings;
    try {
      await this.#listen(hasLogged);
      this.#socketProblem = "";
    } catch (error) {
      this.#socketProblem = `the agent cannot receive the lines: ${(error as Error).message}`;
    }
  }

  /** Counts requests of which HAProxy sends no line, so their host is not known. */
  countLost(serviceId: string, count: number): void {
    this.#refuse("connection-closed", "", serviceId, count);
  }

  /** Returns the failures since the last call, by service id. */
  takeFailures(): ReadonlyMap<string, Logged> {
    this.#read();
    return this.#failures.take();
  }

  /** Looks for faults of the PROXY protocol, for the next {@link records}. @param folder HAProxy's */
  async watchSenders(folder: string, counts: ReadonlyMap<string, RequestCounts>): Promise<void> {
    const count = this.#refusals["unreadable-request"];
    if (count !== this.#looked.count) {
      const header = await observeLastHeader(folder);
      if (header && header.id !== this.#looked.id) this.#senders.add(header, Date.now());
      this.#looked = { count, id: header?.id };
    }
    const requests = [...counts.values()].reduce((sum, one) => sum + one.requests, 0);
    this.#refusedSenders = this.#senders.judge(this.#settings ?? {}, requests, Date.now());
  }

  /** Returns what the leader is to know, and keeps it for the next agent. */
  records(): ProxyRecords {
    const nowMs = Date.now();
    const refusals = this.#recentRefusals
      .sums(nowMs)
      .slice(0, MAX_REFUSAL_COUNTS)
      .map(([key, count]) => {
        const [cause = "", host = "", serviceId = ""] = key.split(" ");
        return { cause, host, serviceId, count };
      });
    const losses = this.#recentLosses.sums(nowMs).map(([reason, count]) => lossText(count, reason));
    this.#save();
    const logProblem = this.#socketProblem || (losses.length > 0 ? `in the last hour, ${losses.join("; ")}` : "");
    const refused = this.#refusedSenders.length > 0 && { refusedSenders: { senders: this.#refusedSenders } };
    return { nodeId: "", refusals, logProblem: this.#config ? logProblem : "", ...refused };
  }

  /** Writes the last lines of a proxy that has ended. */
  async end(): Promise<void> {
    await this.#adopt();
    await this.#closeSocket();
    this.#config = undefined;
    this.#settings = undefined;
  }

  /** Leaves the socket to the keeper, where further lines wait for the next agent. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    (await this.#inherited)?.socket.close();
    const open = this.#open;
    this.#open = undefined;
    if (open?.isKept) await this.#options.keeper?.leave(open.inode + KEEPER_OFFSET);
    open?.socket.close();
    await within(FLUSH_LIMIT_MS, this.#file.settled());
    this.#save();
  }

  async #adopt(): Promise<void> {
    const inherited = this.#inherited;
    this.#inherited = undefined;
    const kept = await inherited;
    if (!kept) return;
    this.#open = { ...kept, isKept: false };
    this.#keep();
    this.#poll();
  }

  /** @param hasLogged whether HAProxy has sent lines before this agent started */
  async #listen(hasLogged: boolean): Promise<void> {
    await this.#adopt();
    const { namespacePath, keeper } = this.#options;
    const inode = namespaceInode(namespacePath);
    if (this.#open && inode !== undefined && inode !== this.#open.inode) await this.#closeSocket();
    if (this.#isClosed || inode === undefined) return;
    if (!this.#open) {
      const namespace = openSync(namespacePath, "r");
      try {
        this.#open = { inode, socket: LogSocket.open(namespace), isKept: false };
      } finally {
        closeSync(namespace);
      }
      this.#drops = 0;
      if (hasLogged) this.#lose(0, "the agent was not running");
      this.#poll();
    }
    if (this.#config) return this.#keep();
    if (!this.#open.isKept) return;
    this.#open.isKept = false;
    await keeper?.release(inode + KEEPER_OFFSET);
  }

  #keep(): void {
    const open = this.#open;
    const { keeper } = this.#options;
    if (!open || open.isKept || !keeper) return;
    open.isKept = true;
    keeper.keep(open.inode + KEEPER_OFFSET, { udp: open.socket.fd, tcp: open.socket.fd });
  }

  async #closeSocket(): Promise<void> {
    const open = this.#open;
    if (!open) return;
    clearTimeout(this.#timer);
    while (this.#read() === BATCH_LINES);
    this.#open = undefined;
    if (open.isKept) await this.#options.keeper?.release(open.inode + KEEPER_OFFSET);
    open.socket.close();
  }

  #poll(): void {
    if (this.#isClosed) return;
    const count = this.#read();
    const waitMs = count === BATCH_LINES ? 0 : count > 0 ? POLL_MS.busy : POLL_MS.idle;
    this.#timer = setTimeout(() => this.#poll(), waitMs);
  }

  /** @returns the number of datagrams */
  #read(): number {
    const socket = this.#open?.socket;
    if (!socket) return 0;
    const count = socket.read(BATCH_LINES, (datagram, length) => this.#maker.add(datagram, length - 1));
    if (count === 0) return count;
    const { text, lines } = this.#maker.take();
    if (this.#config && lines > 0) this.#file.append(text, lines);
    const { drops } = socket;
    if (this.#config && drops > this.#drops) this.#lose(drops - this.#drops, "the agent did not read them in time");
    this.#drops = drops;
    return count;
  }

  #newMaker(): LineMaker {
    const onRefusal: OnRefusal = (cause, serviceId, header, sighting) => {
      if (sighting) this.#senders.add(sighting, Date.now());
      const name = hostName(header);
      // Clients choose the header, so only routed hosts are told apart.
      const host = [name, wildcardOf(name)].find((one) => this.#hosts.has(one)) ?? "";
      this.#refuse(cause, host, serviceId, 1);
    };
    const names = this.#config?.serviceNames ?? {};
    return new LineMaker(this.#options.nodeName, names, onRefusal, (request) => this.#failures.add(request));
  }

  #refuse(cause: Refusal, host: string, serviceId: string, count: number): void {
    this.#refusals[cause] = (this.#refusals[cause] ?? 0) + count;
    this.#recentRefusals.add(`${cause} ${host} ${serviceId}`, count, Date.now(), MAX_REFUSAL_COUNTS, cause);
  }

  /** @param count 0 for an unknown number */
  #lose(count: number, reason: string): void {
    this.#count(count, reason);
    if (this.#failure === "") this.#tell();
  }

  #count(count: number, reason: string): void {
    this.#lostLines += count;
    this.#recentLosses.add(reason, count, Date.now());
    this.#untold.set(reason, (this.#untold.get(reason) ?? 0) + count);
  }

  #written(lines: number, failure: string | undefined): void {
    const before = this.#failure;
    this.#failure = failure === undefined ? "" : `the access log has lost its last lines because ${failure}`;
    if (this.#failure !== "" && before === "") this.#options.log(this.#failure, "warning");
    if (failure === undefined) this.#tell();
    else this.#count(lines, failure);
  }

  /** Says in the file itself that lines are missing. */
  #tell(): void {
    const untold = [...this.#untold];
    this.#untold.clear();
    for (const [reason, count] of untold) {
      this.#file.append(this.#maker.gap(Date.now(), lossText(count, reason)), 0);
    }
  }

  #save(): void {
    const recent = { recentRefusals: this.#recentRefusals.steps, recentLosses: this.#recentLosses.steps };
    const note: Note = {
      ...this.totals,
      ...recent,
      config: this.#config,
      drops: this.#drops,
      senders: this.#senders.note,
    };
    attempt(() => replaceStateFileSync(this.#options.notePath, JSON.stringify(note)));
  }
}

function lossText(count: number, reason: string): string {
  return `${count === 0 ? "lines may be missing" : `${counted(count, "line")} got lost`} because ${reason}`;
}
