import { join } from "node:path";
import test from "ava";
import { NetworkKeyStore } from "../../../src/agent/network/encryption/network-key-store.js";
import { GatewayAddresses } from "../../../src/agent/network/gateway-addresses.js";
import type { LocalTask } from "../../../src/agent/network/local-task.js";
import { WantedState } from "../../../src/agent/network/wanted/wanted-state.js";
import { temporaryDirectory } from "../../temporary-directory.js";

test("host ports of a task with only internal networks get no rule, and those of other tasks stay", (t) => {
  const directory = temporaryDirectory(t);
  const wanted = new WantedState(
    {
      nodeId: "node",
      stateDir: directory,
      vxlanPort: 4789,
      underlayMtu: 1500,
      bridgeName: "tswarm0",
      loadBalancer: "nftables",
      packetFilter: "nftables",
      lookIntervalMs: 10_000,
    },
    { facts: { hasIpv6: false }, canIsolatePorts: () => true },
    new GatewayAddresses(join(directory, "gateway.json"), () => "172.18.0.0/16"),
    new NetworkKeyStore(join(directory, "keys.json"), t.log),
  );
  for (const [index, internal] of [true, false].entries()) {
    const networkId = `network-${index}`;
    wanted.networks.set(networkId, {
      id: networkId,
      name: networkId,
      vni: 4096 + index,
      subnet: `10.0.${index}.0/24`,
      gatewayPrefix: `10.0.${index}.1/24`,
      ingress: false,
      internal,
    });
    const task: LocalTask = {
      id: `task-${index}`,
      name: `web.${index}`,
      slot: 1,
      serviceId: "web",
      serviceName: "web",
      hostname: "web",
      attachments: [{ networkId, addressPrefix: `10.0.${index}.4/24` }],
      ingressPorts: [],
      hostPorts: [{ protocol: "tcp", targetPort: 80, publishedPort: 8080 + index }],
    };
    wanted.setTask(task);
  }
  const rules = JSON.stringify(wanted.hostRules());
  t.true(rules.includes("8081") && rules.includes("172.18.0.2"), rules);
  t.false(rules.includes("8080"), rules);
});
