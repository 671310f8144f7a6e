/** Faults of a whole machine: its clock, a pause, and errors of its disks. The worker is a virtual machine. */
import test from "ava";
import { type Fault, testFaults } from "./fault.js";
import { MachineNode } from "./machine-node.js";

let machine: MachineNode;

const setClock = (aheadSeconds: number) => machine.run(`date -s @${Math.round(Date.now() / 1000) + aheadSeconds}`);

function wrongClock(name: string, aheadSeconds: number, problem: RegExp): Fault {
  return {
    name,
    problem,
    command: /^ssh \S+ timedatectl set-ntp true$/,
    cause: async () => void (await setClock(aheadSeconds)),
    // The machine has neither systemd nor a time server, so the test sets the clock in their place.
    helps: async () => void (await setClock(0)),
  };
}

const FAULTS: readonly Fault[] = [
  wrongClock("a clock that is ahead", 330, /^node vm: its clock is wrong: it is 5 minutes ahead of host1/),
  wrongClock(
    "a clock that is far behind",
    -300_000,
    /^node vm: .* 3 days behind host1; .* certificates may be refused/,
  ),
  {
    name: "a paused machine",
    async cause(cluster) {
      const untilMs = performance.now() + 20_000;
      const isDown = () => /^\S+\s+vm\s+down/im.test(cluster.control(["node", "ls"]));
      machine.signal("SIGSTOP");
      await cluster
        .until("the node is down, and has been paused for 20 s", () => performance.now() > untilMs && isDown())
        .finally(() => machine.signal("SIGCONT"));
    },
    problem: /^node vm: the host was paused .*for \d\d seconds/,
    command: /^tsctl events --since/,
    helps: /node vm is down.*node vm is ready again/s,
    isRemembered: true,
  },
  {
    name: "a pinned directory's disk that has become read-only after an error",
    async cause(cluster) {
      await machine.run("mkfs.ext4 -q /tmp/wiki 16M; mount --mkdir -o loop,errors=remount-ro /tmp/wiki /var/lib/wiki");
      const mount = "--mount type=bind,source=/var/lib/wiki,target=/mnt --label tswarm.volume.pin=/mnt";
      cluster.control(`service create --name wiki --constraint node.hostname==vm ${mount} -- sleep 1000000`.split(" "));
      await machine.run("echo 'an error of the wiki' >/sys/fs/ext4/loop1/trigger_fs_error");
      return () => machine.run("umount --lazy /var/lib/wiki");
    },
    problem: /^node vm: the disk at \/var\/lib\/wiki is read-only: the disk holds directory/,
    command: /^ssh \S+ dmesg /,
    helps: async (command, _, t) => void t.regex(await machine.runSuggested(command), /EXT4-fs error .* of the wiki/),
  },
  {
    name: "a read-only disk under the state directory",
    async cause(cluster) {
      await machine.run("echo 'an error for a test' >/sys/fs/ext4/loop0/trigger_fs_error");
      // The node hears of this service, and fails to save that.
      const service = "--name web --publish 8080:80 --constraint node.hostname==host1 -- sleep 1000000";
      cluster.control(["service", "create", "--detach", ...service.split(" ")]);
      await cluster.until("a write has failed", () => machine.log.includes("cannot save this node's copy"));
    },
    problem: /^node vm: the disk at \/var\/lib\/swarmd is read-only: the disk holds the node's state/,
    command: /^ssh \S+ dmesg /,
    helps: async (command, _, t) => void t.regex(await machine.runSuggested(command), /an error for a test/),
    // Only a reboot ends it.
    isRemembered: true,
  },
  {
    name: "a clock that is so wrong that the node cannot connect",
    async cause(cluster) {
      await setClock(-300_000);
      cluster.killManager("host1");
      return () => setClock(0);
    },
    problem: /^node vm: the node is down/,
    command: /^ssh \S+ systemctl status tswarmd$/,
    async helps(_command, _cluster, t) {
      // systemctl shows the last ten lines of the log.
      t.regex(await machine.run("tail /run/share/tswarmd.log"), /not yet valid: this host's clock says/);
      t.regex(await machine.run("tsctl doctor"), /not\s+yet\s+valid.*clocks/s);
    },
  },
];

test.afterEach.always(async (t) => {
  if (!t.passed) t.log(machine?.log);
});
test.serial.after.always("the machine is removed", () => machine?.remove());

testFaults("fm", { hosts: ["host1"], clients: ["vm"] }, FAULTS, async (cluster) => {
  machine = new MachineNode(cluster, "vm");
  await machine.join();
});
