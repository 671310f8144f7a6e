/** The shared environment of a simulated cluster. */
import type { RaftSettings } from "../../src/raft/node/settings.js";
import type { Store } from "../../src/store/store.js";
import { Clients } from "./clients.js";
import type { ManagerContext } from "./manager.js";
import { Network } from "./network.js";
import type { Plan } from "./plan.js";
import type { PlantedBugs } from "./planted.js";
import { ProcessHost } from "./process-host.js";
import { Rules } from "./rules.js";
import type { Manager } from "./simulated-host.js";
import { Switchboard } from "./simulated-transport.js";
import { Trace } from "./trace.js";
import { VirtualTime } from "./virtual-time.js";

export class RaftWorld {
  readonly time: VirtualTime;
  readonly trace: Trace;
  readonly rules: Rules;
  readonly network: Network;
  readonly switchboard: Switchboard;
  readonly clients: Clients;

  /** The WAL segment size, small so that segments roll over often. */
  readonly segmentBytes: number = 8 << 10;
  readonly seed: number;
  readonly settings: Partial<RaftSettings>;
  readonly hasTies: boolean;

  constructor(
    plan: Pick<Plan, "seed" | "settings" | "hasTies">,
    readonly planted: PlantedBugs,
    time = new VirtualTime(),
  ) {
    this.time = time;
    this.trace = new Trace(time);
    this.rules = new Rules(this.trace);
    this.clients = new Clients(time, this.trace, this.rules);
    this.seed = plan.seed;
    this.settings = plan.settings;
    this.hasTies = plan.hasTies;
    this.network = new Network(this.time, plan.seed);
    this.switchboard = new Switchboard(this.network, (process, message) => {
      this.rules.sent(message);
      process.host.onSent(message.type);
    });
  }

  /** Creates a host. @param onSent called with the type of each message that its process has sent */
  makeMachine(name: string, onSent: (type: number) => void): ProcessHost {
    return new ProcessHost(name, this.time, onSent);
  }

  /** A hook that is called with each manager's store while it is still empty. */
  made(_store: Store): void {}

  /** A hook that is called once a manager's Raft node runs, to start the components on top of it. */
  begun(_manager: Manager, _around: ManagerContext): void {}

  /** Stops a manager gracefully. */
  end(manager: Manager): Promise<void> {
    return manager.raft.stop();
  }
}
