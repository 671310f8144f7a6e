import test from "ava";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { SSH_PORTS_LABEL } from "../../../src/model/labels/node-labels.js";
import { OPENING_ROLLBACK } from "../opening-rollback.js";
import { nodeId, processService, TestCluster } from "../test-cluster.js";

const port = (publishedPort: number, more: object = {}) => ({ targetPort: 80, publishedPort, ...more });
const HOST = { publishMode: 1 };
const UDP = { protocol: 1 };

test("the nodes' SSH port can be published only with the label, or when it is published already", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const { store } = cluster.manager;
  const ssh = (ports: string) =>
    store.update((tx) => {
      const node = tx.get("node", nodeId(1))!;
      const engine = {
        labels: { [SSH_PORTS_LABEL]: ports },
        engineVersion: "",
        plugins: [],
      };
      tx.update("node", { ...node, description: { ...node.description!, engine } });
    });
  const create = (name: string, more: object = {}, ports = [port(22)]) =>
    cluster.createService(processService(name, 0, { annotations: { name, ...more }, endpoint: { ports } }));
  const early = await create("early", {}, [port(2022)]);
  await ssh("22,2022,2222");
  await t.notThrowsAsync(cluster.updateService(early.id, (spec) => spec));
  const refusal =
    /port 22 is used by sshd on a node; publish another port, or add the service label tswarm\.takes-ssh-port=yes to take the port from sshd$/;
  await t.throwsAsync(create("bad"), { message: refusal });
  const host = await create("host", {}, [port(22, HOST)]);
  const ports = host.spec!.endpoint!.ports.map((one) => ({ ...one, publishMode: 0 }));
  await t.throwsAsync(
    cluster.updateService(host.id, (spec) => ({ ...spec, endpoint: { ...spec.endpoint!, ports } })),
    { message: refusal },
    "a port in host mode must not move to ingress mode",
  );
  await t.notThrowsAsync(create("udp", {}, [port(22, UDP)]));
  const labelled = (value: string) => ({ labels: { "tswarm.takes-ssh-port": value } });
  for (const no of ["no", "false", "False", "off", "0"])
    await t.throwsAsync(create("bad", labelled(no), [port(2222)]), { message: /port 2222 is used by sshd/ });
  for (const odd of ["", "never"]) await t.throwsAsync(create("bad", labelled(odd)), { message: /is not yes or no$/ });
  const keeping = cluster.updateService(early.id, (spec) => ({
    ...spec,
    annotations: { ...spec.annotations!, ...labelled("no") },
  }));
  t.is((await keeping).spec?.endpoint?.ports[0]?.publishedPort, 2022);
  await t.notThrowsAsync(create("meant", { labels: { "tswarm.takes-ssh-port": "yes" } }, [port(2222)]));
});

test("a service returns to the SSH port that an earlier release gave it for any value of the label", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const { id: serviceId } = await cluster.createService(processService("web", 0));
  const rollBack = async (labels: Readonly<Record<string, string>>) => {
    await cluster.manager.store.update((tx) => {
      const node = tx.get("node", nodeId(1))!;
      const engine = { labels: { [SSH_PORTS_LABEL]: "22" }, engineVersion: "", plugins: [] };
      tx.update("node", { ...node, description: { ...node.description!, engine } });
      const previousSpec = processService("web", 0, {
        annotations: { name: "web", labels },
        endpoint: { ports: [port(22)] },
      });
      tx.update("service", { ...tx.get("service", serviceId)!, previousSpec });
    });
    await cluster.manager.idle();
    const serviceVersion = cluster.service(serviceId)!.meta!.version;
    return cluster.call(ControlService.updateService, {
      serviceId,
      serviceVersion,
      ...OPENING_ROLLBACK,
    });
  };
  await t.throwsAsync(rollBack({}), { message: /port 22 is used by sshd/ });
  const { service } = await rollBack({ "tswarm.takes-ssh-port": "no" });
  t.is(service?.spec?.endpoint?.ports[0]?.publishedPort, 22);
});
