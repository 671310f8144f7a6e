/** Checks which folders of one layer may import which, type imports included. test/layers.test.ts checks the imports between layers. */
import test from "ava";
import { importsOf, projectFiles } from "./sources.js";

interface Folder {
  /**
   * The path of a folder or file below the layer. A folder includes its subfolders, unless they have rows of their own. Several paths, separated by spaces,
   * may import each other, and later rows name them by the first.
   */
  readonly folder: string;
  /** Folders of earlier rows, separated by spaces. */
  readonly imports: string;
  readonly reason: string;
}

/** Stands for the files directly in a layer's folder. Once they have their row, all later rows may import them. */
const TOP = ".";
const MAX_CYCLE = 4;

const AGENT: readonly Folder[] = [
  { folder: TOP, imports: "", reason: "clocks, state files, shell words and the view of the cluster serve every part" },
  { folder: "calls", imports: "", reason: "calls from managers are taken without knowing who answers them" },
  { folder: "runtime", imports: "", reason: "the contract of runtimes depends on none of them" },
  { folder: "health", imports: "runtime", reason: "health is watched in the same way for every runtime" },
  { folder: "logs", imports: "calls runtime", reason: "logs are published in the same way for every runtime" },
  {
    folder: "worker",
    imports: "runtime health",
    reason: "tasks are driven through interfaces, which runtimes and the network implement",
  },
  { folder: "dns", imports: "", reason: "names follow from rows, wherever those come from" },
  {
    folder: "network",
    imports: "runtime worker dns",
    reason: "the data plane gives the worker its sandboxes, wherever rows come from",
  },
  { folder: "ipv6-clients", imports: "network", reason: "the proxy for IPv6 clients only needs the published ports" },
  { folder: "link", imports: "calls network", reason: "the relay delivers rows and calls, also without gossip" },
  { folder: "gossip", imports: "network link", reason: "gossip amends the rows of the relay" },
  {
    folder: "session",
    imports: "logs link",
    reason: "the session opens the connections that the link and the logs use, and knows no runtime",
  },
  { folder: "probe", imports: "calls dns network gossip", reason: "probes only observe" },
  { folder: "traffic", imports: "network link probe", reason: "counters only observe" },
  {
    folder: "access",
    imports: "calls runtime logs dns network probe",
    reason: "users reach tasks through the contract of runtimes",
  },
  { folder: "task-traffic", imports: "calls runtime dns network access", reason: "connections are only observed" },
  {
    folder: "engine",
    imports: "runtime",
    reason: "the Docker Engine's client serves volumes, images and containers alike",
  },
  { folder: "gateway", imports: "dns network engine", reason: "the data plane is given the subnet of its bridge" },
  { folder: "images", imports: "calls engine", reason: "images are kept regardless of what runs them" },
  {
    folder: "volumes",
    imports: "calls runtime network engine",
    reason: "every runtime mounts the same volumes, which move over the ingress network",
  },
  { folder: "project-files", imports: "calls runtime engine volumes", reason: "volumes know nothing of projects" },
  { folder: "recovery", imports: "calls", reason: "the parts that keep things for it know only ids of services" },
  { folder: "takeover", imports: "calls engine images volumes", reason: "Compose's containers belong to no runtime" },
  { folder: "host", imports: "engine images volumes", reason: "the watch of disks and pauses only observes" },
  {
    folder: "runtime/process",
    imports: "runtime health logs volumes",
    reason: "processes run without a Docker Engine",
  },
  { folder: "usage", imports: "calls network volumes runtime/process", reason: "cgroups are read without the engine" },
  {
    folder: "backups",
    imports: "calls runtime volumes usage",
    reason: "a backup reads volumes and freezes cgroups, whichever runtime writes them",
  },
  {
    folder: "runtime/docker",
    imports: "calls runtime health network engine images volumes project-files runtime/process",
    reason: "containers get their secrets and configs as processes do",
  },
  {
    folder: "ingress",
    imports: "calls dns network runtime/process",
    reason: "HAProxy is started like a process, and no task depends on it",
  },
  {
    folder: "attachments",
    imports: "runtime worker dns network engine",
    reason: "standalone containers use the cluster's networks without being run by a runtime",
  },
];

/** What a feature may use of the core. No row before `features.ts` lists a feature, so the core imports none. */
const CORE = "loop events orchestrator link access control feature.ts";

const MANAGER: readonly Folder[] = [
  {
    folder: `${TOP} calls task-rules docker-guards`,
    imports: "",
    reason: "names, states of tasks, records and the support of other managers serve every part",
  },
  { folder: "loop", imports: "", reason: "the loop runs any reconciler" },
  { folder: "autolock", imports: "", reason: "the unlock key depends on the cluster's object alone" },
  { folder: "logbroker", imports: "", reason: "logs are passed on without being understood" },
  { folder: "resource-allocator", imports: "", reason: "attachments are tasks, which the allocator finds by itself" },
  { folder: "events", imports: "autolock", reason: "every part words its events in the same way, whoever keeps them" },
  { folder: "allocator", imports: "loop", reason: "addresses do not depend on where tasks run" },
  { folder: "keymanager", imports: "loop events", reason: "network keys rotate by themselves" },
  { folder: "ca clients", imports: "loop autolock events", reason: "one authority signs for nodes and for people" },
  { folder: "membership", imports: "loop ca", reason: "managers join and leave regardless of services" },
  {
    folder: "orchestrator scheduler",
    imports: "loop events",
    reason: "a restart asks where a task fits, a plan which tasks are replaced, and both ask features through hooks",
  },
  {
    folder: "docker-guards/docker-forms.ts",
    imports: "loop orchestrator",
    reason: "it only rewrites tasks that are up to date",
  },
  { folder: "dispatcher", imports: "ca orchestrator", reason: "sessions carry what others have decided" },
  { folder: "link", imports: "allocator dispatcher", reason: "links relay rows and calls without knowing their use" },
  { folder: "access", imports: "link events", reason: "calls to nodes are piped and recorded, whatever they do" },
  {
    folder: "control",
    imports: "autolock events allocator ca orchestrator",
    reason: "the Control API runs the admission steps that it is given",
  },
  { folder: "watch", imports: "control", reason: "watchers see objects as the Control API shows them" },
  {
    folder: "bootstrap.ts new-cluster.ts",
    imports: "autolock allocator ca control",
    reason: "a new cluster passes the checks of a changed one",
  },
  {
    folder: "metrics",
    imports: "allocator orchestrator control bootstrap.ts",
    reason: "features add their own series",
  },
  {
    folder: "feature.ts",
    imports: "loop orchestrator link access control watch",
    reason: "the declaration of a feature joins the core's interfaces",
  },
  {
    folder: "leadership",
    imports: `${CORE} logbroker resource-allocator allocator keymanager ca membership docker-guards/docker-forms.ts dispatcher bootstrap.ts`,
    reason: "a term runs the core and the features that it is given",
  },
  {
    folder: "serving",
    imports: `${CORE} ca membership dispatcher metrics leadership`,
    reason: "the servers offer the services that are declared",
  },
  {
    folder: "member manager-options.ts",
    imports: `${CORE} autolock ca membership dispatcher watch bootstrap.ts leadership serving`,
    reason: "a member assembles the core around its log",
  },
];

const FEATURES: readonly Folder[] = [
  ...independent("cluster", "level restarts protections"),
  ...independent("monitoring", "failure-logs handshakes"),
  ...independent(
    "networks",
    "default-encryption engine-dns free-ports ipv6-egress internal-dns internal-services load-balancing native-ipv6 network-changes publish-addresses shared-addresses",
  ),
  ...independent("stacks", "migration-holds project-files compose-meaning hostnames containers"),
  ...independent("tasks", "lifecycle-hooks readiness schedules secret-variables sockets tmpfs-owners umask"),
  {
    folder: "features/monitoring/local-view",
    imports: `${CORE} ca`,
    reason: "it tells whether managers can sign their own certificates",
  },
  { folder: "features/cluster/rehearsal", imports: `${CORE} ca`, reason: "a rehearsal gets a root of its own" },
  { folder: "features/ingress", imports: `${CORE} metrics`, reason: "this feature needs no other" },
  {
    folder: "features/monitoring/history",
    imports: `${CORE} ingress`,
    reason: "a release needs the secrets of its routes",
  },
  {
    folder: "features/images/cluster-images",
    imports: `${CORE} history`,
    reason: "an image is kept while a revision names it",
  },
  {
    folder: "features/images/tags",
    imports: `${CORE} cluster-images history`,
    reason: "a tag may name an image that the cluster keeps, and nodes keep the images of releases",
  },
  {
    folder: "features/stacks/service-preparation",
    imports: `${CORE} tags history`,
    reason: "a new service's image is that of a tag or of a release",
  },
  {
    folder: "features/monitoring/notifications",
    imports: `${CORE} ingress history`,
    reason: "servers' answers are read as those of ACME are, and the diagnosis reads the history",
  },
  {
    folder: "features/stacks/deployments/records.ts",
    imports: "history",
    reason: "new volumes are placed with regard to stored plans",
  },
  {
    folder: "features/stacks/variables",
    imports: `${CORE} history`,
    reason: "a rollback to a release brings back older values",
  },
  {
    folder: "features/stacks/replaced-values",
    imports: `${CORE} deployments/records.ts`,
    reason: "the undo of a deployment replaces no value",
  },
  {
    folder: "features/ingress/checks/feature.ts features/ingress/checks/strictness.ts features/ingress/holds",
    imports: `${CORE} ingress history deployments/records.ts`,
    reason: "a new task has to answer as its route did before the release",
  },
  {
    folder: "features/storage/volumes features/storage/backups features/tasks/pre-start",
    imports: `${CORE} schedules ingress cluster-images history deployments/records.ts variables`,
    reason: "backups and steps use pinned volumes, whose moves restart tasks and whose advice names backups",
  },
  {
    folder: "features/stacks/deployments",
    imports: `${CORE} serving history deployments/records.ts variables volumes`,
    reason:
      "a deployment has its author's rights, makes a release, ends the wait of variables, and waits for pre-start steps",
  },
  {
    folder: "features/tasks/budgets",
    imports: `${CORE} volumes`,
    reason: "the budget can be overridden for a volume's operation",
  },
  {
    folder: "features/tasks/one-off",
    imports: `${CORE} volumes cluster-images`,
    reason: "a one-off task reads a pinned volume on its node, and a toolbox may run an image that the cluster keeps",
  },
  {
    folder: "features/cluster/recovery",
    imports: `${CORE} volumes ingress`,
    reason: "a pin may name an outdated copy, and a route an outdated password",
  },
  {
    folder: "features/storage/standalone",
    imports: `${CORE} volumes cluster-images`,
    reason: "only a container on the pinned copy is in the way, and no remedy opens a pushed database",
  },
  {
    folder: "features/tasks/sidecars",
    imports: `${CORE} volumes`,
    reason: "the volumes of a sidecar tie its owner to a node",
  },
  {
    folder: "features/networks/allow-lists",
    imports: `${CORE} ingress volumes cluster-images free-ports`,
    reason:
      "the lists cover pre-start steps, pushed databases and free ports, and public destinations include the proxy",
  },
];

const ASSEMBLY: readonly Folder[] = [
  {
    folder: "features.ts",
    imports: ["feature.ts", ...FEATURES.map(({ folder }) => nameOf(folder))].join(" "),
    reason: "one list names the features",
  },
  {
    folder: "manager.ts main.ts",
    imports: "autolock ca membership bootstrap.ts feature.ts serving member features.ts",
    reason: "the manager gives the features to the core",
  },
];

checkFolders("src/agent", AGENT);
checkFolders("src/manager", [...MANAGER, ...FEATURES, ...ASSEMBLY]);

function independent(subject: string, names: string): readonly Folder[] {
  const reason = "this feature needs no other";
  return names.split(" ").map((name) => ({ folder: `features/${subject}/${name}`, imports: CORE, reason }));
}

/** Later rows name a feature without its subject. */
function nameOf(folders: string): string {
  return folders.split(" ")[0]!.replace(/^features\/(\w+\/)?/, "");
}

/** Tests a layer against its table. A row may import only earlier rows, so there is no cycle beyond the folders of one row. */
function checkFolders(layer: string, table: readonly Folder[]): void {
  const names = table.map(({ folder }) => nameOf(folder));
  const rows = new Map(table.flatMap(({ folder }) => folder.split(" ").map((one) => [one, nameOf(folder)] as const)));
  const sources = projectFiles(layer).filter((path) => /\.tsx?$/.test(path));
  const folderOf = (path: string): string | undefined => {
    const below = path.slice(layer.length + 1);
    if (rows.has(below) || !below.includes("/")) return rows.get(below) ?? TOP;
    const [closest] = [...rows.keys()]
      .filter((name) => below.startsWith(`${name}/`))
      .sort((a, b) => b.length - a.length);
    return rows.get(closest ?? "");
  };

  test(`every source of ${layer} is in a folder of its table`, (t) => {
    t.deepEqual(
      sources.filter((path) => !names.includes(folderOf(path) ?? "")),
      [],
    );
  });

  for (const [at, { folder, imports, reason }] of table.entries()) {
    test(`${layer}/${folder} imports only from below: ${reason}`, (t) => {
      const earlier = names.slice(0, at);
      const listed = imports.split(" ").filter((name) => name !== "");
      t.deepEqual(
        listed.filter((name) => !earlier.includes(name)),
        [],
        "these folders have no earlier row",
      );
      t.true(folder.split(" ").length <= MAX_CYCLE);
      const allowed = [nameOf(folder), ...listed, ...earlier.filter((name) => name === TOP)];
      const own = sources.filter((path) => folderOf(path) === nameOf(folder));
      t.true(own.length > 0);
      const wrong = own.flatMap((path) =>
        importsOf(path)
          .filter(({ target }) => target.startsWith(`${layer}/`) && !allowed.includes(folderOf(target) ?? ""))
          .map(({ target }) => `${path} imports ${target}`),
      );
      t.deepEqual(wrong, []);
    });
  }
}
