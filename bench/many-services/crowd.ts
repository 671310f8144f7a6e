/** Services of one process each, with their virtual IPs on one network. */
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { Operator } from "../../scripts/fabric/operator.js";
import { when } from "../timing.js";

export const HOSTS = ["host1", "host2"];
export const NETWORK = "crowd";
export const SUBNET = "10.100.0.0/22";
/** Without the first and the last address of the subnet, and that of the gateway. */
export const ADDRESSES = 1021;
export const SLEEP = { command: ["sleep", "infinity"], env: [] };

export class Crowd implements Disposable {
  readonly operator: Operator;
  readonly networkId: string;
  readonly serviceIds: string[] = [];

  constructor(cluster: Cluster) {
    this.networkId = cluster.control(["network", "create", NETWORK, "--subnet", SUBNET]).trim();
    this.operator = Operator.of(cluster);
  }

  /** Adds services, named s0, s1 and so on, and waits until their tasks run. */
  async growTo(count: number): Promise<void> {
    const { operator, serviceIds } = this;
    const mode = { $case: "replicated", value: { replicas: 1 } } as const;
    const task = { networks: [{ target: this.networkId }] };
    while (serviceIds.length < count) {
      serviceIds.push((await operator.create(`s${serviceIds.length}`, SLEEP, { mode, task })).id);
    }
    for (const id of serviceIds) await when(async () => (await operator.counts(id)).runningTasks === 1);
    console.error(`many-services: ${count} services run`);
  }

  [Symbol.dispose](): void {
    this.operator.close();
  }
}
