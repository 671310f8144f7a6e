/** Checks which folders of one layer may import which, type imports included. test/layers.test.ts checks the imports between layers. */
import test from "ava";
import { importsOf, projectFiles } from "./sources.js";

interface Folder {
  /** The path below the layer. A folder includes its subfolders, unless they have rows of their own. */
  readonly folder: string;
  /** Folders of earlier rows, separated by spaces. */
  readonly imports: string;
  readonly reason: string;
}

/** Stands for the files directly in a layer's folder. Once they have their row, all later rows may import them. */
const TOP = ".";

const AGENT: readonly Folder[] = [
  { folder: TOP, imports: "", reason: "clocks, state files, shell words and the view of the cluster serve every part" },
  { folder: "calls", imports: "", reason: "calls from managers are taken without knowing who answers them" },
  { folder: "runtime", imports: "", reason: "the contract of runtimes depends on none of them" },
  { folder: "health", imports: "runtime", reason: "health is watched in the same way for every runtime" },
  { folder: "logs", imports: "runtime", reason: "logs are published in the same way for every runtime" },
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
  { folder: "probe", imports: "calls dns gossip", reason: "probes only observe" },
  { folder: "traffic", imports: "network link probe", reason: "counters only observe" },
  {
    folder: "access",
    imports: "calls runtime logs network probe",
    reason: "users reach tasks through the contract of runtimes",
  },
  {
    folder: "engine",
    imports: "runtime",
    reason: "the Docker Engine's client serves volumes, images and containers alike",
  },
  { folder: "images", imports: "calls engine", reason: "images are kept regardless of what runs them" },
  {
    folder: "volumes",
    imports: "calls runtime network engine",
    reason: "every runtime mounts the same volumes, which move over the ingress network",
  },
  {
    folder: "backups",
    imports: "calls runtime volumes",
    reason: "a backup reads volumes, whichever runtime writes them",
  },
  {
    folder: "runtime/process",
    imports: "runtime health logs volumes",
    reason: "processes run without a Docker Engine",
  },
  {
    folder: "runtime/docker",
    imports: "calls runtime health network engine images volumes runtime/process",
    reason: "containers get their secrets and configs as processes do",
  },
  {
    folder: "ingress",
    imports: "network runtime/process",
    reason: "HAProxy is started like a process, and no task depends on it",
  },
  {
    folder: "attachments",
    imports: "runtime worker dns network engine",
    reason: "standalone containers use the cluster's networks without being run by a runtime",
  },
];

checkFolders("src/agent", AGENT);

/** Tests a layer against its table. A row may import only earlier rows, so the folders cannot form a cycle. */
function checkFolders(layer: string, table: readonly Folder[]): void {
  const names = table.map(({ folder }) => folder);
  const sources = projectFiles(layer).filter((path) => /\.tsx?$/.test(path));
  const folderOf = (path: string): string | undefined => {
    const below = path.slice(layer.length + 1);
    if (!below.includes("/")) return TOP;
    return names.filter((name) => below.startsWith(`${name}/`)).sort((a, b) => b.length - a.length)[0];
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
      const allowed = [folder, ...listed, ...earlier.filter((name) => name === TOP)];
      const own = sources.filter((path) => folderOf(path) === folder);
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
