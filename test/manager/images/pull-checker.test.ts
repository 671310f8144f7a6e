/** Tests when the leader tries stored logins, and what the diagnosis makes of the answers. */

import test from "ava";
import { Node, Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type, NodeStatus_State as NodeState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import {
  AskRegistryResponse,
  FindLocalResponse,
  ImageLookUpService,
} from "../../../src/api/generated/tswarm/v1/image_look_up.js";
import { pullProblems } from "../../../src/diagnosis/services/pull-problems.js";
import type { NodeCaller } from "../../../src/manager/access/own-call.js";
import { PullChecker } from "../../../src/manager/features/images/tags/pull-checker.js";
import { observe } from "../../../src/manager/features/monitoring/notifications/conditions.js";
import { CREDENTIAL_HELPERS_LABEL, ENGINE_LABEL } from "../../../src/model/labels/node-labels.js";
import { PULL_LABEL } from "../../../src/model/labels/spec-labels.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { MemoryProposer } from "../../../src/store/proposer.js";
import { Store } from "../../../src/store/store.js";
import { AGENT_LABELS } from "../../agent-labels.js";
import { ManualClock } from "../manual-clock.js";

const DIGEST = `sha256:${"1".repeat(64)}`;
const IMAGE = `r.example/app:1@${DIGEST}`;
const EXPIRED = { problem: "denied: Your authorization token has expired. Reauthenticate and try again." };
const DOWN = { problem: "dial tcp 192.0.2.1:443: connect: permission denied" };

interface Wish {
  readonly container?: object;
  readonly placement?: object;
  readonly replicas?: number;
}

/** Node a has the image, b and c lack it, and d is drained. */
class Bed {
  readonly clock = new ManualClock();
  readonly store = new Store(new MemoryProposer(), this.clock);
  readonly holders = new Set(["a"]);
  readonly asked: string[] = [];
  answer: Partial<AskRegistryResponse> = EXPIRED;
  checker = this.newLeader();

  static async of(services: Readonly<Record<string, Wish>>): Promise<Bed> {
    const bed = new Bed();
    await bed.store.update((tx) => {
      for (const id of "abcd") {
        const labels = { ...AGENT_LABELS, [ENGINE_LABEL]: "docker 28" };
        const description = { hostname: id, engine: { labels }, platform: { os: "linux", architecture: "x86_64" } };
        const spec = { availability: id === "d" ? Availability.DRAIN : Availability.ACTIVE };
        tx.create("node", Node.fromPartial({ id, spec, description, status: { state: NodeState.READY } }));
      }
      for (const [name, { container, placement, replicas = 1 }] of Object.entries(services)) {
        const value = { image: IMAGE, pullOptions: { registryAuth: "secret" }, ...container };
        const task = { runtime: { $case: "container", value }, placement } as const;
        const spec = { annotations: { name }, task, mode: { $case: "replicated", value: { replicas } } } as const;
        tx.create("service", Service.fromPartial({ id: name, spec }));
      }
    });
    return bed;
  }

  newLeader(): PullChecker {
    const ask = async ({ path }: { readonly path: string }, { nodeId }: { readonly nodeId: string }) => {
      if (path === ImageLookUpService.findLocal.path)
        return FindLocalResponse.fromPartial(this.holders.has(nodeId) ? { pinned: { reference: IMAGE } } : {});
      this.asked.push(nodeId);
      return AskRegistryResponse.fromPartial(this.answer);
    };
    return new PullChecker(this.store, { ask } as NodeCaller, () => {});
  }

  snapshot() {
    const objects = this.store.view((read) => ({ nodes: read.all("node"), services: read.all("service") }));
    return snapshotOf({ ...objects, pullObstacles: this.checker.obstacles() });
  }

  /** Lets hours pass, with a check after each. @returns the problems' summaries */
  async after(hours: number): Promise<string> {
    for (let hour = 0; hour < hours; hour++) {
      this.clock.advance(3_600_000);
      await this.checker.check();
    }
    return pullProblems(this.snapshot())
      .map(({ summary }) => summary)
      .join();
  }
}

const WARNING = "new tasks cannot start on b, c";

const ANSWERS: Readonly<Record<string, readonly [Partial<AskRegistryResponse>, cause?: RegExp]>> = {
  "an expired token": [EXPIRED, /r\.example refuses the stored login/],
  "a status alone": [{ problem: 'error parsing HTTP 403 response body: "secret"' }, /refuses the stored login/],
  "a deleted image": [{ problem: "manifest unknown", isDenied: true }, /no longer has r\.example\/app:1/],
  "a digest": [{ digest: DIGEST }],
  "no connection": [DOWN],
  "a server's error": [{ problem: "received unexpected HTTP status: 503 Service Unavailable" }],
  "a rate limit": [{ problem: "denied: toomanyrequests: You have reached your pull rate limit" }],
};

for (const [what, [answer, cause]] of Object.entries(ANSWERS)) {
  test(`${what} is ${cause ? "a" : "no"} reason to warn`, async (t) => {
    const bed = await Bed.of({ web: {} });
    bed.answer = answer;
    t.is(await bed.after(1), cause ? WARNING : "");
    const text = JSON.stringify(pullProblems(bed.snapshot()));
    t.regex(text, cause ?? /^\[\]$/);
    t.notRegex(text, /secret/);
  });
}

const UNCONCERNED: Readonly<Record<string, Wish>> = {
  "whose nodes all have the image": { placement: { constraints: ["node.hostname==a"] } },
  "for another platform": { placement: { platforms: [{ os: "linux", architecture: "arm64" }] } },
  "with a pinned volume": { container: { mounts: [{ type: Mount_Type.VOLUME, source: "rows", target: "/rows" }] } },
  "without replicas": { replicas: 0 },
  "without a login": { container: { pullOptions: undefined } },
  "that never pulls": { container: { labels: { [PULL_LABEL]: "never" } } },
  "with an image of the cluster": { container: { image: `tswarm.internal/app:1@${DIGEST}` } },
};

for (const [what, wish] of Object.entries(UNCONCERNED)) {
  test(`no registry is asked for a service ${what}`, async (t) => {
    const bed = await Bed.of({ web: wish });
    t.deepEqual([await bed.after(2), bed.asked], ["", []]);
  });
}

test("a login is tried for all services at once, early at first and then daily", async (t) => {
  const bed = await Bed.of({ api: {}, web: {} });
  bed.answer = { digest: DIGEST };
  t.is(await bed.after(13), "");
  bed.answer = EXPIRED;
  t.is(await bed.after(1), "new tasks of api, web cannot start on b, c");
  t.is(bed.asked.length, 3);
  await bed.after(10 * 24);
  t.is(bed.asked.length, 13);
  bed.holders.add("b").add("c");
  t.is(await bed.after(1), "");
});

test("neither a registry that is down nor a new leader ends the warning", async (t) => {
  const bed = await Bed.of({ web: {} });
  await bed.after(1);
  const [problem] = pullProblems(bed.snapshot());
  const isOpen = () => observe(bed.snapshot(), [], bed.clock.now()).isHidden(problem as never);
  bed.answer = DOWN;
  t.is(await bed.after(2), WARNING);
  t.deepEqual(bed.asked, ["b", "b", "c"]);
  bed.checker = bed.newLeader();
  t.true(isOpen());
  await bed.after(1);
  t.true(isOpen());
  bed.answer = { digest: DIGEST };
  await bed.after(1);
  t.false(isOpen());
});

test("a node is named that lacks the credential helper of the others", async (t) => {
  const bed = await Bed.of({ web: { container: { pullOptions: undefined } } });
  await bed.store.update((tx) => {
    const node = tx.get("node", "a")!;
    const labels = { ...node.description?.engine?.labels, [CREDENTIAL_HELPERS_LABEL]: "r.example" };
    tx.update("node", Node.fromPartial({ ...node, description: { engine: { labels } } }));
  });
  t.is(await bed.after(1), WARNING);
  t.regex(pullProblems(bed.snapshot())[0]!.cause, /only other nodes have a login for r\.example/);
});
