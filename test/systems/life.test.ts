/** Tests reboots, power failures and full disks: each time the node recovers by itself, with its state and its services. */
import test, { type ExecutionContext } from "ava";
import { type Machine, MachineNetwork } from "../../scripts/machine/machine.js";
import { PROJECT } from "../sources.js";
import { builtPackage } from "./package.js";

/** A server that logs nothing, because writing its output would fail on a full disk. */
const SERVER = `import http.server as h; q = type("Q", (h.SimpleHTTPRequestHandler,), {"log_message": lambda *a: None}); h.HTTPServer(("", 80), q).serve_forever()`;

let network: MachineNetwork;
let machine: Machine;

test.before(async (t) => {
  t.timeout(1_200_000);
  network = new MachineNetwork(PROJECT, "tsw-life");
  machine = network.add("bookworm");
  await machine.boot();
  await machine.install(builtPackage());
  await machine.run("tsctl init");
  await machine.run(`tsctl service create --name web --publish 8080:80 -- python3 -c '${SERVER}'`);
});
test.after.always(() => network?.remove());

function life(title: string, body: (t: ExecutionContext) => Promise<void>): void {
  test.serial(title, async (t) => {
    t.timeout(1_200_000);
    await body(t);
  });
}

/** Waits until the service responds and its manager accepts commands. */
async function isWhole(): Promise<void> {
  await network.page(machine, 8080);
  await machine.until("tsctl node ls | grep Ready");
  await machine.run(`tsctl service update --detach --label-add seen=${Date.now()} web`);
}

life("another load balancer is taken up at once; one that is in use stays until the host starts anew", async (t) => {
  const restart = (flags: string) =>
    machine.run(`echo 'TSWARMD_FLAGS="${flags}"' >/etc/default/tswarmd && systemctl restart tswarmd`);
  const balancer = (name: string) => machine.until(`tsctl node inspect self | grep 'tswarm.load-balancer=${name}'`);
  await balancer("nftables");
  await machine.run("apt-get install -y --no-install-recommends iptables");
  for (const [flags, name] of [
    ["--load-balancer ipvs", "ipvs"],
    ["", "ipvs"],
    ["--load-balancer nftables", "nftables"],
    ["", "nftables"],
  ] as const) {
    await restart(flags);
    await balancer(name);
    await t.notThrowsAsync(isWhole(), `with the flags "${flags}"`);
  }
});

life("a reboot: the node serves again, and says that the host was restarted", async (t) => {
  await machine.reboot();
  await isWhole();
  t.regex(await machine.run("tsctl service ps --no-trunc web"), /host was restarted/);
});

life("the power fails while the manager writes", async (t) => {
  await machine.run(
    "(while tsctl service update --detach --label-add turn=$(date +%N) web; do :; done) >/dev/null 2>&1 & sleep 8",
  );
  await machine.cut();
  await machine.boot();
  await isWhole();
  t.is(await machine.run("journalctl --quiet --boot --priority=err --unit=tswarmd --unit=tswarm-manager"), "");
});

life("the clock is years back at boot, and is set later", async (t) => {
  await machine.powerOff();
  await machine.boot("-rtc", "base=2021-03-01T10:00:00");
  t.regex(await machine.run("date +%Y"), /^20/);
  await machine.run(`date --set=@${Math.round(Date.now() / 1000)}`);
  await isWhole();
  // Power-cycle the machine to give it the host's clock again.
  await machine.powerOff();
  await machine.boot();
});

life("the network comes a while after tswarmd", async (t) => {
  const late = `[Service]\nType=oneshot\nExecStart=/bin/sh -c "sleep 40; ip link set enp0s2 up; ip address add ${machine.address}/24 dev enp0s2"\n[Install]\nWantedBy=multi-user.target\n`;
  await machine.run(
    `printf '${late.replaceAll("\n", "\\n")}' >/etc/systemd/system/late.service && systemctl enable late && systemctl mask systemd-networkd systemd-networkd.socket`,
  );
  await machine.reboot();
  await t.notThrowsAsync(isWhole());
  await machine.run("systemctl disable late; systemctl unmask systemd-networkd systemd-networkd.socket");
  await machine.reboot();
  // The next test fills the disk under a service that runs.
  await isWhole();
});

life("the disk fills: what runs goes on, and the manager too once there is room", async (t) => {
  await machine.run("dd if=/dev/zero of=/fill bs=1M status=none; sync; true");
  t.regex(await machine.run("df --output=avail / | tail -n 1"), /^ *0$/m);
  t.regex(await network.page(machine, 8080), /Directory listing/);
  t.log(await machine.run("tsctl network create full 2>&1 || true"));
  t.regex(await network.page(machine, 8080), /Directory listing/);
  await machine.run("rm /fill");
  await isWhole();
});

life("NetworkManager and firewalld start beside it; what doctor says opens the way", async (t) => {
  await machine.run("apt-get install -y --no-install-recommends network-manager firewalld");
  await machine.run("systemctl restart NetworkManager firewalld");
  const advice = await machine.run("tsctl doctor --node-addr 192.0.2.2 || :");
  t.log(advice);
  for (const [, command] of advice.matchAll(/Fix: (firewall-cmd (?:.*\\\n)*.*)/g)) await machine.run(command!);
  await isWhole();
  t.notRegex(await machine.run("nmcli --terse --fields DEVICE,STATE device"), /^t(sw|1).*:connected$/m);
});

life("neither AppArmor nor systemd refused anything in all that time", async (t) => {
  t.is(await machine.run("journalctl --quiet --dmesg --grep='apparmor=\"DENIED\".*(tswarm|node)' || true"), "");
  t.is(await machine.run("journalctl --quiet --unit=tswarmd --grep='EPERM|EROFS|Operation not permitted' || true"), "");
});
