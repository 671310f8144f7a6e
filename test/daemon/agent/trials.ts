/** A program that starts real agents in its own network namespace, and prints their {@link Trials} as JSON. */
import { createHook } from "node:async_hooks";
import { readdirSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { Worker } from "node:worker_threads";
import { until } from "../../../scripts/fabric/poll.js";
import { useGatewaySubnet } from "../../../src/agent/gateway/renumber.js";
import { ManagerList } from "../../../src/agent/session/manager-picker.js";
import { NodeTLSInfo } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { HealthReport, NodeReportsService } from "../../../src/api/generated/tswarm/v1/node_reports.js";
import { attempt } from "../../../src/async/attempt.js";
import { Agent } from "../../../src/daemon/agent/agent.js";
import type { AgentOptions } from "../../../src/daemon/agent/agent-options.js";
import type { Part, PartList, PartMaker } from "../../../src/daemon/agent/part.js";
import { PARTS } from "../../../src/daemon/agent/parts.js";
import { workerIdentity } from "../../agent/volumes/transfer-bed.js";
import { GREET, greeter } from "./greeter.js";

export interface Trial {
  readonly error: string | undefined;
  /** The parts, in the order in which they were stopped. */
  readonly stopped: readonly string[];
  /** The timers, descriptors and processes that the agent has left. */
  readonly left: readonly string[];
  readonly log: readonly string[];
}

export interface Trials {
  readonly names: readonly string[];
  readonly failedStarts: readonly Trial[];
  readonly failedMaking: Trial;
  /** Whether the agent that never started has replaced the record of the networks of running tasks. */
  readonly isRecordReplaced: boolean;
  readonly failedStop: Trial;
  readonly leaking: Trial;
  readonly greeted: Trial;
  readonly answers: readonly string[];
}

const NODE_ID = "partstrialnode00000000000";
const [stateDir = "", runDir = ""] = process.argv.slice(2);

const timers = new Map<number, string>();
createHook({
  init: (id, type) => type === "Timeout" && timers.set(id, new Error("timer").stack!),
  destroy: (id) => timers.delete(id),
}).enable();
Error.stackTraceLimit = 20;

/** A data plane that needs over a second to stop, as on a machine that stalls, is terminated without closing anything. */
let terminations = 0;
const { terminate } = Worker.prototype;
Worker.prototype.terminate = function (this: Worker): Promise<number> {
  terminations++;
  return terminate.call(this);
};

function resources(): readonly string[] {
  // A descriptor or a process may be gone when it is read.
  const descriptors = readdirSync("/proc/self/fd").map((fd) => attempt(() => readlinkSync(`/proc/self/fd/${fd}`)));
  const children = readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .map((pid) => attempt(() => readFileSync(`/proc/${pid}/stat`, "utf8"))?.match(/^(.*\)) \S (\d+) /))
    .map((match) => (match?.[2] === String(process.pid) ? match[1] : undefined));
  const ofProduct = [...timers].filter(([, stack]) => !stack.includes("/fabric/poll."));
  return [...descriptors, ...children, ...ofProduct.map((timer) => timer.join(" "))].filter((one) => one !== undefined);
}

function optionsOf(log: (line: string) => void): AgentOptions {
  const ignore = (): void => undefined;
  return {
    nodeId: NODE_ID,
    identity: workerIdentity(NODE_ID),
    tlsInfo: () => NodeTLSInfo.create(),
    runDir,
    settings: {
      stateDir,
      hostname: "host1",
      dataPathPort: 4789,
      loadBalancer: "auto",
      packetFilter: "auto",
      // No engine and no manager answers, so the agent keeps trying both until it stops.
      containers: { engineSocket: join(runDir, "engine.sock"), allowed: [] },
    },
    underlay: { address: "127.0.0.1", linkName: "lo", linkMtu: 1500, mtu: 1500 },
    managers: new ManagerList(["127.0.0.1:2377"]),
    onNode: ignore,
    onManagers: ignore,
    onRoots: ignore,
    onRegistered: ignore,
    onBroken: ignore,
    version: "0.0.0",
    log,
    onFailure: ({ message }) => log(message),
  };
}

async function trial(list: PartList, whileRunning?: () => Promise<void>, limitMs = 5000): Promise<Trial> {
  const [stopped, log]: [string[], string[]] = [[], []];
  const watched = Object.keys(list).reduce(
    (result, name) =>
      changed(result, name, (part) => ({
        stop: () => {
          stopped.push(name);
          return part.stop?.();
        },
      })),
    list,
  );
  const before = resources();
  const terminatedBefore = terminations;
  const run = async (): Promise<undefined> => {
    const agent = await Agent.start(
      optionsOf((line) => log.push(line)),
      watched,
    );
    await whileRunning?.();
    await agent.stop();
  };
  const error = await run().catch(({ message }: Error) => message);
  const isExcused = (one: string) => terminations > terminatedBefore && one.startsWith("socket:");
  const left = () => resources().filter((one) => !before.includes(one) && !isExcused(one));
  // What is still there after this wait is in the result.
  await until("nothing is left", () => left().length === 0, { limitMs }).catch(() => undefined);
  return { error, stopped, left: left(), log };
}

function changed(list: PartList, name: string, change: (part: Part) => Part): PartList {
  const make: PartMaker = (context) => {
    const part = list[name]!(context);
    return { ...part, ...change(part) };
  };
  return { ...list, [name]: make };
}

function fail(name: string): never {
  throw new Error(`${name} has failed`);
}

async function call(parts: readonly Part[], path: string, request: Buffer): Promise<Buffer> {
  const responses: Buffer[] = [];
  const [handler] = parts.flatMap(({ handlers = [] }) => handlers).filter((one) => one.path === path);
  const send = async (response: Buffer) => void responses.push(response);
  await handler!.serve({ requests: Readable.from([request]), send, over: new AbortController().signal });
  return responses[0]!;
}

useGatewaySubnet(stateDir, NODE_ID, "172.18.0.0/16");
// Node opens some descriptors at their first use, and keeps them.
await trial(PARTS, undefined, 1);

const names = Object.keys(PARTS);
const failedStarts: Trial[] = [];
for (const name of names) {
  const start = (part: Part) => async () => {
    await part.start?.();
    fail(name);
  };
  failedStarts.push(await trial(changed(PARTS, name, (part) => ({ start: start(part) }))));
}

const recordedAt = () => statSync(join(stateDir, "network/local.json")).mtimeMs;
const recordedBefore = recordedAt();
const failedMaking = await trial({ ...PARTS, broken: () => fail("broken") });
const isRecordReplaced = recordedAt() !== recordedBefore;

let all: () => readonly Part[];
const answers: string[] = [];
const watchedGreeter: PartMaker = (context) => {
  all = context.all;
  return greeter(context);
};
const trials: Trials = {
  names,
  failedStarts,
  failedMaking,
  isRecordReplaced,
  failedStop: await trial({ ...PARTS, broken: () => ({ stop: () => fail("broken") }) }),
  greeted: await trial({ ...PARTS, greeter: watchedGreeter }, async () => {
    answers.push(String(await call(all(), GREET.path, Buffer.from("you"))));
    answers.push(...HealthReport.decode(await call(all(), NodeReportsService.get.path, Buffer.alloc(0))).unchecked);
  }),
  answers,
  leaking: await trial(
    { ...PARTS, leak: () => ({ start: () => void setInterval(String, 1e6).unref() }) },
    undefined,
    1,
  ),
};
console.log(JSON.stringify(trials));
