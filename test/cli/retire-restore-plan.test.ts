/** Tests what `node retire --restore` plans for the data and the services of the dead node h2. */

import test from "ava";
import { Node, Service, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  Mount_Type as MountType,
  NodeStatus_State as NodeState,
  RestartPolicy_RestartCondition as Restart,
  TaskState,
} from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { VolumeRestore } from "../../src/api/generated/tswarm/v1/restores.js";
import { ListPinsResponse } from "../../src/api/generated/tswarm/v1/volume_pins.js";
import { timestampOf } from "../../src/api/time.js";
import { dataOn, type NodeFacts, writtenOn } from "../../src/cli/node/retire-data.js";
import { volumeGroups } from "../../src/cli/node/retire-groups.js";
import { retirementRefusal, retirementText } from "../../src/cli/node/retire-plan.js";
import { hostAddresses } from "../../src/cli/node/retire-probes.js";
import { type BackupAnswer, planRecovery, type RecoveryPlan } from "../../src/cli/node/retire-restore-plan.js";
import { recoveryFailure, recoveryText } from "../../src/cli/node/retire-restore-text.js";
import { lostNodeTexts } from "../../src/cli/up/lost-nodes.js";
import { STACK_LABEL } from "../../src/model/labels/stack-labels.js";
import { tiedNode, withoutTie } from "../../src/model/nodes/node-ties.js";
import { MEANING_LABEL } from "../../src/model/stacks/compose-meaning.js";
import { directoryVolumeName, PIN_LABEL } from "../../src/model/volumes/volume-directories.js";
import { slotUser, volumeUses } from "../../src/model/volumes/volume-use.js";
import { serviceName } from "../../src/operations/objects.js";
import type { StackService } from "../../src/rollout/stack.js";

const NOW_MS = 1_800_000_000_000;

function node(id: string, state = NodeState.READY, addr = ""): Node {
  return Node.fromPartial({ id, spec: {}, description: { hostname: id }, status: { state, addr } });
}

const DEAD = node("h2", NodeState.DOWN);
const NODES = [node("h1"), DEAD, node("h3")];

/**
 * @param text a name, and any of: "tied", "tied:NODE", "plain" (no project), "once", "old-image", a constraint,
 * "v:VOLUME", "pin:PATH", "rw:PATH" and "ro:PATH"
 */
function service(text: string): Service {
  const [name = "", ...words] = text.split(" ");
  const values = (key: string) =>
    words.flatMap((word) => (word.startsWith(`${key}:`) ? word.slice(key.length + 1) : []));
  const bind = (source: string, readonly: boolean) => ({ type: MountType.BIND, source, target: source, readonly });
  const mounts = [
    ...values("v").map((source) => ({ type: MountType.VOLUME, source, target: `/${source}` })),
    ...[...values("pin"), ...values("rw")].map((path) => bind(path, false)),
    ...values("ro").map((path) => bind(path, true)),
  ];
  const labels = {
    ...(!words.includes("plain") && { [MEANING_LABEL]: "compose", [STACK_LABEL]: "shop" }),
    ...(values("pin").length > 0 && { [PIN_LABEL]: values("pin").join() }),
  };
  const ties = [...(words.includes("tied") ? ["h2"] : []), ...values("tied")].map((id) => `node.id==${id}`);
  const image = words.includes("old-image") ? "app:compose-0123456789ab" : "app";
  const task = {
    runtime: { $case: "container", value: { image, mounts } } as const,
    placement: { constraints: [...ties, ...words.filter((word) => word.includes("=="))] },
    restart: { condition: words.includes("once") ? Restart.NONE : Restart.ANY },
  };
  const mode = { $case: "replicated", value: { replicas: 1 } } as const;
  return Service.fromPartial({ id: name, spec: { annotations: { name, labels }, task, mode } });
}

interface Story {
  readonly services: string;
  /** Volumes or paths. */
  readonly saved?: string;
  readonly refused?: string;
  /** Those that an earlier run has restored on h3. */
  readonly done?: string;
  readonly accepted?: string;
  /** The paths that the project uses in place. */
  readonly inPlace?: string;
  readonly nodes?: readonly Node[];
}

const volumesIn = (text = ""): string[] =>
  text.split(" ").flatMap((one) => (one.startsWith("/") ? directoryVolumeName(one) : one || []));

function factsOf(story: Story): NodeFacts {
  const services = story.services.split(", ").map(service);
  const uses = services.flatMap(({ id, spec }) =>
    volumeUses(slotUser(id, spec, 1)).map(({ name }) => ({ volume: name, serviceName: id, isPinned: true })),
  );
  const names = [...new Set(uses.map(({ volume }) => volume))];
  const pins = names.map((name) => ({ name, nodeId: volumesIn(story.done).includes(name) ? "h3" : "h2" }));
  const tasks = services.map(({ id, spec }) => {
    const state = spec!.task!.restart!.condition === Restart.NONE ? TaskState.COMPLETE : TaskState.RUNNING;
    return Task.fromPartial({ serviceId: id, nodeId: "h2", status: { state } });
  });
  const paths = (story.inPlace?.split(" ") ?? []).map((source) => {
    const inPlace = { nodeId: "h2", source, isPinned: names.includes(directoryVolumeName(source)) };
    return { project: "shop", name: `.${source}`, isFile: true, inPlace };
  });
  const { nodes = NODES } = story;
  return { node: DEAD, nodes, services, tasks, pins: ListPinsResponse.fromPartial({ pins, uses }), paths };
}

function planOf(story: Story): RecoveryPlan {
  const facts = factsOf(story);
  const snapshot = { time: timestampOf(NOW_MS - 5 * 3_600_000) };
  const restore = VolumeRestore.fromPartial({ nodeId: "h3", nodeName: "h3", snapshot });
  const answers = new Map<string, BackupAnswer>([
    ...volumesIn(story.saved).map((name) => [name, { restore }] as const),
    ...volumesIn(story.refused).map((name) => [name, { problem: "the target does not answer" }] as const),
  ]);
  return planRecovery(facts, dataOn(facts), answers, story.accepted?.split(" ") ?? []);
}

function summary({ data, services, removesNode }: RecoveryPlan): string {
  const ofServices = services.map(({ service: one, isFreed, home, staysDown }) =>
    [serviceName(one), isFreed && (home ? `to ${home.id}` : "freed"), staysDown ? `lacks ${staysDown}` : "starts"]
      .filter(Boolean)
      .join(" "),
  );
  const ofData = data.map(({ name, fate }) => `${name} ${fate}`);
  return [ofData.join(", "), ofServices.join(", "), removesNode ? "removed" : "stays"].join(" | ");
}

const SHOP = "db tied v:data, web tied pin:/srv/up rw:/srv/a.json";
const SOCKET = "ro:/var/run/docker.sock";

const CASES: readonly (readonly [title: string, story: Story, plan: string])[] = [
  [
    "all is restored, and the ties are lifted",
    { services: "db tied v:data, web tied pin:/srv/up, worker tied", saved: "data /srv/up" },
    "data restored, /srv/up restored | db freed starts, web freed starts, worker freed starts | removed",
  ],
  [
    "a volume without a backup keeps only its own service down",
    { services: "db tied v:data, cache tied v:hot", saved: "data" },
    "data restored, hot open | db freed starts, cache lacks data | stays",
  ],
  [
    "an accepted loss lets the service start",
    { services: "db v:data, cache v:hot", saved: "data", accepted: "hot" },
    "data restored, hot given-up | db starts, cache starts | removed",
  ],
  [
    "a restore that is refused is no accepted loss",
    { services: "db tied v:data", refused: "data" },
    "data open | db lacks data | stays",
  ],
  [
    "a file that is not pinned keeps the tie of its service",
    { services: SHOP, saved: "data /srv/up", inPlace: "/srv/up /srv/a.json" },
    "data restored, /srv/up restored, /srv/a.json open | db freed starts, web lacks data | stays",
  ],
  [
    "an accepted file of a project waits for the checkout",
    { services: SHOP, saved: "data /srv/up", inPlace: "/srv/up /srv/a.json", accepted: "/srv/a.json" },
    "data restored, /srv/up restored, /srv/a.json given-up | db freed starts, web lacks checkout | removed",
  ],
  [
    "a volume is not restored if that would start its service without a path",
    { services: "app plain v:data rw:/srv/keys, report plain v:data", saved: "data" },
    "data deferred, /srv/keys open | app lacks data, report lacks data | stays",
  ],
  [
    "the same volume is restored once the path is given up",
    { services: "app plain v:data rw:/srv/keys", saved: "data", accepted: "/srv/keys" },
    "data restored, /srv/keys given-up | app starts | removed",
  ],
  [
    "a path that a service has left already is named, and holds nothing",
    { services: "app plain rw:/srv/logs" },
    "/srv/logs left |  | removed",
  ],
  [
    "a path that is only read counts for a tied service, unless it is the system's",
    { services: "app tied ro:/srv/model.bin ro:/etc/localtime" },
    "/srv/model.bin open | app lacks data | stays",
  ],
  [
    "a path inside a pinned folder comes back with it",
    { services: "app tied pin:/srv/app rw:/srv/app/db.sqlite", saved: "/srv/app" },
    "/srv/app restored | app freed starts | removed",
  ],
  [
    "SQLite's side file comes back with its pinned database",
    { services: "app pin:/srv/a.db rw:/srv/a.db-wal", saved: "/srv/a.db", inPlace: "/srv/a.db-wal" },
    "/srv/a.db restored | app starts | removed",
  ],
  [
    "the file of a project that is down is not forgotten",
    { services: "other plain", inPlace: "/srv/a.json" },
    "/srv/a.json open |  | stays",
  ],
  [
    "a second run does what is left",
    { services: "db tied v:data, web tied pin:/srv/up", done: "data", saved: "/srv/up" },
    "/srv/up restored | db freed starts, web freed starts | removed",
  ],
  [
    "a project with Docker's socket stays together, on the node of its data",
    { services: `proxy tied ${SOCKET}, db tied v:data`, saved: "data" },
    "data restored | proxy to h3 starts, db to h3 starts | removed",
  ],
  [
    "a second run follows the service with the socket",
    { services: `proxy tied:h3 ${SOCKET}, web tied` },
    " | web to h3 starts | removed",
  ],
  ["a job that has run is not run again", { services: "migrate tied once" }, " |  | removed"],
  ["an image that only the host had", { services: "app tied old-image" }, " | app freed lacks image | removed"],
  ["a user's constraint stays", { services: "app tied node.hostname==h2" }, " | app freed lacks node | removed"],
  [
    "a service without data or a tie waits for the node too, if no other one meets its constraint",
    { services: "app plain node.hostname==h2, free plain, never plain node.hostname==h9" },
    " | app lacks node | removed",
  ],
];

for (const [title, story, plan] of CASES) test(title, (t) => void t.is(summary(planOf(story)), plan));

test("the plan begins with what has no copy, and has the age of each backup", (t) => {
  const plan = planOf({ services: SHOP, saved: "data /srv/up", inPlace: "/srv/a.json" });
  t.deepEqual(recoveryText(DEAD, plan, NOW_MS).slice(1, 3), [
    "- /srv/a.json: NO BACKUP, since it is not pinned",
    "- data: restored on h3 from a backup that is 5 hours old",
  ]);
  t.like(recoveryFailure("h2", plan, []), {
    message: "h2 was not removed, because some of its data is not restored",
    hints: [["To go on without that data", "tsctl node retire --restore h2 --accept-loss /srv/a.json"]],
  });
});

const AGAIN = "tsctl node retire --restore h2";
const UNBIND = "tsctl service update --detach --constraint-rm node.hostname==h2 db";
const PAUSED = Node.fromPartial({ ...node("h1"), spec: { availability: Availability.PAUSE } });

const ADVICE: readonly (readonly [obstacle: string, story: Story, commands: readonly string[]])[] = [
  [
    "a constraint that names the host",
    { services: "db tied v:data node.hostname==h2 node.role==worker", refused: "data" },
    [UNBIND, AGAIN],
  ],
  [
    "a label that only the host had",
    { services: "db v:data node.labels.disk==ssd, log v:log node.labels.disk==ssd", refused: "data log" },
    ["tsctl node update --label-add disk=ssd NODE", AGAIN],
  ],
  [
    "a paused node",
    { services: "db v:data", refused: "data", nodes: [PAUSED, DEAD] },
    ["tsctl node update --availability active h1", AGAIN],
  ],
  ["a target that does not answer", { services: "db v:data", refused: "data" }, [AGAIN]],
  [
    "a constraint, and other data without a backup",
    { services: "db v:data node.hostname==h2, cache v:hot", refused: "data" },
    [UNBIND, AGAIN, `${AGAIN} --accept-loss hot`],
  ],
  ["the constraint of a service without data", { services: "db tied node.hostname==h2" }, [UNBIND, "tsctl why"]],
  ["the constraint of a service without a tie", { services: "db node.hostname==h2" }, [UNBIND, "tsctl why"]],
  [
    "a path without a backup, behind a constraint",
    { services: "db tied rw:/srv/keys node.hostname==h2" },
    [`${AGAIN} --accept-loss /srv/keys`],
  ],
];

for (const [obstacle, story, commands] of ADVICE) {
  test(`the advice for ${obstacle} gives up no backup`, (t) => {
    const { hints } = recoveryFailure("h2", planOf(story), [])!;
    t.deepEqual(
      hints.map(([, command]) => command),
      commands,
    );
  });
}

test("the command succeeds only if the node is removed and its services run", (t) => {
  const plan = planOf({ services: "db tied v:data", saved: "data" });
  t.is(recoveryFailure("h2", plan, []), undefined);
  t.truthy(recoveryFailure("h2", plan, ["db has not started"]));
  t.truthy(recoveryFailure("h2", planOf({ services: "app tied old-image" }), []));
});

test("volumes that share a service get one node", (t) => {
  const data = dataOn(factsOf({ services: "a v:1 v:3, b v:2 v:3, c v:4, d v:5" }));
  const groups = (together: string[]) => volumeGroups(data, together).map(({ volumes }) => volumes.toSorted().join());
  t.deepEqual(groups([]), ["1,2,3", "4", "5"]);
  t.deepEqual(groups(["c", "d"]), ["1,2,3", "4,5"]);
});

test("only the constraints that tswarm has set are lifted", (t) => {
  const lifted = (text: string) => withoutTie(service(text).spec!, "h2").task!.placement!.constraints;
  t.deepEqual(lifted("a tied node.role==worker"), ["node.role==worker"]);
  t.deepEqual(lifted("a plain tied"), ["node.id==h2"]);
  t.deepEqual(lifted("a tied:h3"), ["node.id==h3"]);
  t.is(tiedNode(service("a tied:stopped").spec), undefined);
});

test("an address that a running node has too is not probed", (t) => {
  const dead = node("h2", NodeState.DOWN, "192.0.2.2");
  t.deepEqual(hostAddresses(dead, [dead, node("h1", NodeState.READY, "192.0.2.1")]), ["192.0.2.2"]);
  t.deepEqual(hostAddresses(dead, [dead, node("h4", NodeState.READY, "192.0.2.2")]), []);
  t.deepEqual(hostAddresses(node("h2", NodeState.DOWN, "127.0.0.1"), []), []);
});

test("without --restore, a file that is not pinned is named, and a tie keeps a node that is down", (t) => {
  const retirement = (story: Story, retired: Node) => {
    const facts = factsOf(story);
    return { ...facts, node: retired, volumes: [], unpinned: dataOn(facts), isOnlyWayIn: false };
  };
  const drained = Node.fromPartial({ ...DEAD, spec: { availability: Availability.DRAIN } });
  for (const retired of [node("h2"), drained]) {
    for (const story of [{ services: "app plain rw:/srv/a.json" }, { services: "b plain", inPlace: "/srv/a.json" }])
      t.regex(
        retirementText(retirement(story, retired)).join("\n"),
        /^- \/srv\/a\.json is not moved, because it is not a pinned volume/m,
      );
  }
  const tied = retirement({ services: "app tied rw:/srv/a.json" }, drained);
  t.regex(retirementRefusal(tied) ?? "", /run "tsctl node retire --restore h2"$/);
});

test("up does not wait for a node that is down or removed", (t) => {
  const texts = (story: Story, nodes: readonly Node[]): string => {
    const { services, pins } = factsOf(story);
    const wanted = services.map(({ id, spec }) => ({ name: id, spec }) as StackService);
    return lostNodeTexts(wanted, pins.pins, nodes).join("\n");
  };
  t.regex(texts({ services: "db v:data, dns tied, web" }, NODES), /^db.*dns would wait .*retire --restore h2"/);
  t.regex(texts({ services: "db v:data" }, [node("h1")]), /^db would wait for volume data, .*backup restore data"/);
  t.is(texts({ services: "db v:data, web", done: "data" }, NODES), "");
  const { services, pins } = factsOf({ services: "db v:data" });
  const held = pins.pins.map((pin) => ({ ...pin, recoveryDoubt: { nodeId: "h3" } }));
  const wanted = services.map(({ id, spec }) => ({ name: id, spec }) as StackService);
  t.deepEqual(lostNodeTexts(wanted, held, NODES), [], "no backup is advised over a newer copy");
});

test("a directory that a service has written to keeps its node, and is lost only by consent", (t) => {
  const known = factsOf({ services: "app plain rw:/srv/files" });
  const written = { serviceId: "app", serviceName: "app", path: "/srv/files", nodeId: "h2", nodeName: "h2" };
  const factsWith = (isTied: boolean): NodeFacts => {
    const derived = { directories: [{ ...written, isTied, isLeft: false }], soleServers: [], ownVolumes: [] };
    return { ...known, pins: { ...known.pins, derived } };
  };
  for (const facts of [factsWith(true), factsWith(false)]) {
    const directories = writtenOn("h2", facts.pins);
    t.regex(
      retirementRefusal({ ...facts, node: node("h2"), volumes: [], directories, isOnlyWayIn: false }) ?? "",
      /^service app has written to \/srv\/files on h2, .*"tsctl volume pin hostdir--srv--files --node NODE"/,
    );
  }
  const tied = factsWith(true);
  const planWith = (accepted: readonly string[]) => planRecovery(tied, dataOn(tied), new Map(), accepted);
  t.like(planWith([]), { data: [{ name: "/srv/files", fate: "open" }], removesNode: false });
  t.like(planWith(["/srv/files"]), { data: [{ fate: "given-up" }], removesNode: true });
});
