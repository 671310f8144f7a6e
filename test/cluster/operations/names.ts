/** The host's dnsmasq and that of a service give different answers, which tell the way that a query has taken. */
import { running } from "../with-cluster.js";
import { cluster, entry, eventually, ON_HOST2, PLAIN, part, tsctl } from "./shared-cluster.js";

const DNSMASQ = "dnsmasq --keep-in-foreground --pid-file --conf-file= --no-resolv --user=root --group=root";
const OF_HOST = "192.0.2.101";
const OF_SERVICE = "192.0.2.102";

const { test } = part("names");

function untilAnswer(service: string, answer: string, ...server: readonly string[]): Promise<void> {
  const command = ["exec", service, "nslookup", "-type=a", "outside.test.", ...server];
  return eventually(`${service} gets ${answer}`, () => cluster.outcome(command, entry).stdout.includes(answer));
}

test("queries take the task's way, also after a restart of the agent", async (t) => {
  const original = cluster.run("host2", ["cat", "/etc/resolv.conf"]);
  const write = (text: string) => void cluster.run("host2", ["sh", "-c", 'echo "$0" >/etc/resolv.conf', text]);
  t.teardown(() => write(original));
  write("nameserver 127.0.0.53");
  cluster.spawn("host2", `${DNSMASQ} --bind-interfaces -a 127.0.0.53 --address=/test/${OF_HOST}`.split(" "));
  const create = (flags: string) => tsctl(`service create --detach ${ON_HOST2} ${PLAIN} --name ${flags} -- sleep 1d`);

  tsctl("network create --internal vault");
  tsctl(
    `service create ${ON_HOST2} --name resolver --network vault --dns 127.0.0.1 -- sh -c`,
    `echo nameserver 127.0.0.1 >/etc/resolv.conf; exec ${DNSMASQ} --address=/test/${OF_SERVICE}`,
  );
  const [, virtualIp] = /"addr": ?"([\d.]+)/.exec(tsctl("service inspect --format json resolver"))!;
  create("closed --network vault");
  create(`client --network vault --dns ${virtualIp}`);
  await untilAnswer("closed", "NXDOMAIN");
  await untilAnswer("client", OF_SERVICE);

  t.regex(cluster.outcome(["update", "--internal-dns", "open"], entry).stderr, /applies only to new tasks/);
  create("open --network vault");
  await untilAnswer("open", OF_HOST);

  const [resolver] = running(cluster, "resolver");
  await cluster.stopDaemon("host2");
  await cluster.startDaemon("host2");
  await untilAnswer("closed", "NXDOMAIN");
  create("sidecar --container-label tswarm.network-of=resolver");
  await untilAnswer("sidecar", OF_SERVICE, "127.0.0.11");
  t.is(tsctl("exec sidecar cat /etc/resolv.conf").trim(), "nameserver 127.0.0.1");
  t.is(running(cluster, "resolver")[0]?.id, resolver!.id);
  tsctl("update --internal-dns auto");
});
