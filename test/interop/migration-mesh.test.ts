/** Moves hosts whose published ports Docker serves. Its mesh needs no IPVS with the nftables back end of Docker 29.10. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import test, { type ExecutionContext } from "ava";
import { chosenFirewallBackend } from "../../scripts/fabric/engine-choice.js";
import { inNamespaceCommand } from "../../scripts/fabric/host-fabric.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { skipWithout } from "../skip-without.js";
import { migrateUnderLoad } from "./migration-scenario.js";
import { MovingHosts } from "./moving-hosts.js";
import { withHosts } from "./with-hosts.js";

const meshTest = chosenFirewallBackend() === "nftables" ? test.serial : skipWithout("Docker's nftables back end");

const SERVE = "#!/bin/sh\ntrap 'exit 0' TERM\nhttpd -f -h /www & wait\n";
const IPV6: Readonly<Record<string, string>> = { m: "2001:db8::1", w: "2001:db8::2", stranger: "2001:db8::3" };
const OPEN = 8081;
const CLOSED = 8082;
const RULE = `table ip site { chain forward { type filter hook forward priority -1; oifname docker_gwbridge tcp dport ${CLOSED} drop; }; }`;

for (const names of [["m", "w"], ["m"]]) {
  meshTest(
    `the ports of ${names.join(" and ")} keep their clients through a move and the way back`,
    (t: ExecutionContext) =>
      withHosts(t, "me", { hosts: names, clients: ["stranger"] }, async (cluster, swarm) => {
        const hosts = new MovingHosts(cluster, swarm);
        const shell = (host: string, script: string) => cluster.run(host, ["sh", "-ec", script]);
        for (const host of [...names, "stranger"]) shell(host, `ip addr add ${IPV6[host]}/64 dev eth0 nodad`);
        await swarm.init("m");
        if (names.includes("w")) await swarm.join("w", "m", await swarm.token("m", "worker"));
        await hosts.prepare();
        const files = { "/bin/serve": SERVE, "/www/index.html": "web" };
        await cluster.engines.load(makeImage({ tags: ["web:1"], files, config: { Cmd: ["serve"] } }));
        const create = `service create --detach --no-resolve-image --name web -p ${OPEN}:80 -p ${CLOSED}:80 web:1`;
        await swarm.docker("m", create.split(" "));

        const answers = async (at: string, port: number) => {
          const get = ["timeout", "5", "busybox", "wget", "-qO-", `http://${at}:${port}/`];
          const [program, ...args] = inNamespaceCommand(cluster.host("stranger").namespace, get);
          return (await promisify(execFile)(program!, args).catch(() => undefined))?.stdout === "web";
        };
        const moving = names.at(-1)!;
        const expectPorts = async (when: string) => {
          for (const at of names.flatMap((host) => [cluster.host(host).address, `[${IPV6[host]}]`]))
            await cluster.until(`${when}, ${at} serves`, () => answers(at, OPEN), 180_000);
          t.false(await answers(cluster.host(moving).address, CLOSED), when);
        };
        const move = async (host: string, direction: "host" | "back") => {
          const { status, output } = await hosts.migrate(host, [direction, "--yes", "--token-file", hosts.tokenFile]);
          t.log(output);
          t.is(status, 0, output);
          await expectPorts(`after "migrate ${direction}" on ${host}`);
        };
        await cluster.until("Docker serves the port", () => answers(cluster.host(moving).address, CLOSED));
        shell(moving, `nft '${RULE}'`);
        await expectPorts("under Docker");

        const { status, output } = await hosts.migrate(moving, ["check", "--this-host"]);
        t.log(output);
        t.is(status, 1);
        t.regex(output, new RegExp(`the move would open port ${CLOSED}/tcp`));
        t.notRegex(output, /IPv6|newer than Docker|docker-bridges|cannot evaluate/);
        shell(moving, output.match(/^ {8}nft.*$/gm)!.join("\n"));

        for (const host of names.toReversed()) {
          await move(host, "host");
          t.notRegex(shell(host, "nft list table ip docker-bridges; ss -Hltnp"), /dport 808|docker-proxy/);
        }
        for (const host of names) await move(host, "back");
      }),
  );
}

meshTest("no request to a published port fails while all hosts move to tswarm and back", (t: ExecutionContext) =>
  migrateUnderLoad(t, "mp", {
    managers: ["h1"],
    workers: ["h2"],
    route: "published ports",
    database: false,
    requests: 2000,
    perSecond: 10,
  }),
);
