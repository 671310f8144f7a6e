/** Simulated users who keep one small network full: they create, scale, update and remove its services. */
import { NetworkSpec, ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  RestartPolicy_RestartCondition as Condition,
  UpdateConfig_UpdateOrder as Order,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { SeededRandom } from "../../simulation/random.js";
import type { AddressAction } from "../cluster-actions.js";
import type { ClusterWorld } from "../cluster-world.js";
import { changeService, GOOD } from "../people.js";
import type { SimulatedManager } from "../simulated-manager.js";
import type { Swarm } from "../swarm.js";

/** It has 13 addresses. */
const SUBNET = "10.9.0.0/28";
const MAX_SERVICES = 6;

export function addressPersonActs(world: ClusterWorld, swarm: Swarm, action: AddressAction): void {
  const manager = swarm.managerAt(action.host);
  if (!manager) return;
  const tell = (text: string): void => world.trace.note("people", `${action.act} at ${manager.name}: ${text}`);
  act(world, swarm, manager, action).then(tell, (error: Error) => tell(error.message));
}

async function act(
  { ledger }: ClusterWorld,
  swarm: Swarm,
  manager: SimulatedManager,
  { act, pick, seed }: AddressAction,
): Promise<string> {
  const random = new SeededRandom(seed, "people");
  const [network] = ledger.ownNetworks;
  if (!network) {
    const spec = NetworkSpec.fromPartial({ annotations: { name: "small" }, ipam: { configs: [{ subnet: SUBNET }] } });
    await manager.ask("createNetwork", { spec });
    return "the network is created first";
  }
  const services = [...ledger.services.values()];
  const service = services[pick % Math.max(1, services.length)];
  if (act === "create" || !service) {
    if (services.length >= MAX_SERVICES) return "there are enough";
    const spec = newSpec(random, network.id, swarm.nodeAt(pick).name);
    await manager.ask("createService", { spec });
    return spec.annotations!.name;
  }
  if (act === "remove") await manager.ask("removeService", { serviceId: service.id });
  else if (act === "scale") await changeService(manager, service.id, (spec) => ({ ...spec, mode: modeOf(random) }));
  else await changeService(manager, service.id, (spec) => ({ ...spec, task: { ...spec.task!, forceUpdate: seed } }));
  return service.spec!.annotations!.name;
}

/** @param hostname where the service runs, if it is one that cannot move */
function newSpec(random: SeededRandom, networkId: string, hostname: string): ServiceSpec {
  const order = random.pick([Order.STOP_FIRST, Order.START_FIRST]);
  return ServiceSpec.fromPartial({
    // The ledger reads the update order from the name.
    annotations: { name: `${order === Order.START_FIRST ? "first" : "stop"}${random.int(1e6)}` },
    task: {
      runtime: { $case: "container", value: { image: random.chance(0.15) ? "crashing" : GOOD } },
      restart: { condition: Condition.ANY, delay: { seconds: 5 } },
      placement: { constraints: random.chance(0.2) ? [`node.hostname==${hostname}`] : [] },
      networks: [{ target: networkId }],
    },
    mode: modeOf(random),
    update: { order, parallelism: 1 },
  });
}

function modeOf(random: SeededRandom): ServiceSpec["mode"] {
  return { $case: "replicated", value: { replicas: 1 + random.int(3) } };
}
