/**
 * Follows docs/first-cluster.md as an unprivileged user. The hosts are plain, and get Debian 12's engine with the
 * classic image store. Only host2 and host3 have a later engine already, with the containerd store.
 *
 * Nothing in the bed reaches a registry or Let's Encrypt, so npm installs the packed project from a filled
 * cache, and the private CA issues the certificate.
 */
import { execFile } from "node:child_process";
import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { getDependencies } from "../../src/packages/dependencies.js";
import { readRecipe } from "../../src/packages/recipe.js";
import { architectureOf } from "../../src/packages/version.js";
import { chapters, codeBlock } from "../docs/markdown.js";
import { examplesOf, missingWords } from "../guides/examples.js";
import { IS_SOAK } from "../soak.js";
import { PROJECT, sourceText } from "../sources.js";
import { beginNotification, checkPackagedNode, checkProtectedRoute } from "./first-steps.js";
import { startLaterEngine } from "./later-engine.js";
import { bootSshHosts } from "./ssh-hosts.js";

const PAGE = "docs/first-cluster.md";
const BROKEN = "Release a broken version";

/** Lets npm download, outside of the bed, all that the installation and the making of a package need. @returns the lines of an .npmrc */
async function fillCache(folder: string): Promise<string> {
  const env = { ...process.env, npm_config_cache: join(folder, "npm"), TMPDIR: folder };
  // npm's scripts would rebuild the files that the tests run from.
  const quietly = ["--ignore-scripts", "--no-audit", "--loglevel=error"];
  const npm = async (cwd: string, ...args: string[]) =>
    (await promisify(execFile)("npm", [...args, ...quietly], { cwd, env })).stdout.trim();
  const packed = await npm(PROJECT, "pack", `--pack-destination=${folder}`);
  renameSync(join(folder, packed), join(folder, "tswarm.tgz"));
  const work = mkdtempSync(join(folder, "trial"));
  const { dependencies } = JSON.parse(sourceText("package.json"));
  writeFileSync(join(work, "package.json"), JSON.stringify({ dependencies }));
  await npm(work, "install");
  const download = { work: mkdtempSync(join(work, "package")), env };
  await getDependencies(readRecipe(), architectureOf(process.arch)!, download);
  rmSync(work, { recursive: true });
  const registry = new URL(await npm(PROJECT, "config", "get", "registry"));
  return `prefix=~/.local\ncache=/bed/npm\noffline=true\nregistry=${registry.origin}${registry.pathname}\n`;
}

test("three commands lead from plain hosts to one's own code behind HTTPS, with a password and notifications", async (t) => {
  t.timeout(1_200_000);
  const { hosts, laptop } = await bootSshHosts(t, { hosts: 4, plain: true });
  const later = { release: IS_SOAK ? "forky" : "trixie", store: "containerd" } as const;
  await Promise.all(hosts.slice(1, 3).map(({ bed }) => startLaterEngine(bed, later)));

  const page = sourceText(PAGE);
  const files = {
    npmrc: await fillCache(laptop.bed.shared),
    Dockerfile: codeBlock(page, "dockerfile"),
    "compose.yaml": `${codeBlock(page, "yaml")}        tswarm.http.certificate: private\n`,
    "busybox.tar": makeImage({ tags: ["busybox:1.37"] }),
  };
  for (const [name, contents] of Object.entries(files)) writeFileSync(join(laptop.bed.shared, name), contents);
  await laptop.startEngine();
  await laptop.bed.run("rm /usr/local/bin/tsctl; chown -R me /bed");
  await laptop.run(
    "cp /bed/npmrc .npmrc; mkdir shop; cp /bed/Dockerfile /bed/compose.yaml shop; docker load -i /bed/busybox.tar",
  );
  const type = (command: string) => laptop.run(`PATH=~/.local/bin:$PATH; cd shop; exec 2>&1; ${command}`);

  for (const command of codeBlock(page, "sh").trim().split("\n")) {
    const beganMs = Date.now();
    const output = await type(command.replace("git+URL", "/bed/tswarm.tgz").replace("YOUR_EMAIL", "me@example.test"));
    t.log(`$ ${command}\n${output}(${(Date.now() - beganMs) / 1000} s)`);
  }

  const cluster = { nodes: hosts.slice(0, 3), laptop, type };
  const everyHostAnswers = async (text: string) => {
    for (const { address } of cluster.nodes) {
      const curl = `curl -sS --fail --retry 30 --retry-delay 1 --retry-all-errors --cacert root.pem --resolve shop.example.com:443:${address}`;
      t.regex(
        await type(`tsctl ingress ca >root.pem; ${curl} https://shop.example.com/`),
        new RegExp(`^${text}$`, "m"),
      );
    }
  };
  await everyHostAnswers("Hello from the shop");
  for (const { text, shown } of examplesOf("first-cluster").filter(({ chapter }) => chapter === BROKEN))
    t.deepEqual(missingWords(shown, await type(`${text} || true`)), [], text);
  await everyHostAnswers("Hello from the shop");
  await type(codeBlock(chapters(PAGE).get("Run on every host")!, "sh"));
  t.is(
    await type("tsctl service ps shop_web -f desired-state=running --format '{{.Node}}' | sort"),
    "host1\nhost2\nhost3\n",
  );
  const info = (at: number) => hosts[at]!.bed.run("curl -s --unix-socket /run/docker.sock http://engine/info");
  t.notRegex(await info(0), /io\.containerd\.snapshotter/);
  t.regex(await info(2), /io\.containerd\.snapshotter/);
  t.log(await type("tsctl node ls"));

  // The other steps fill the minute that a problem must last.
  const endNotification = await beginNotification(t, cluster);
  await checkPackagedNode(t, cluster);
  await type("sed -i 's/Hello from/Welcome to/' Dockerfile; tsctl up");
  await everyHostAnswers("Welcome to the shop");
  await checkProtectedRoute(t, cluster);
  await endNotification();

  for (const title of ["Look around", "Add a host", "Remove everything"])
    await type(codeBlock(chapters(PAGE).get(title)!, "sh"));
  for (const { bed } of hosts) await bed.run("[ ! -e /usr/lib/tswarm ]");
});
