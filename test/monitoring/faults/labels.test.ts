/** Labels that have no effect. */
import { testFaults } from "./fault.js";

const UNKNOWN = [1, 2, 3, 4, 5].flatMap((number) => ["--label", `tswarm.unknown-${number}=x`]);

testFaults("fl", { hosts: ["host1"] }, [
  {
    name: "the last of five labels that are ignored",
    async cause(cluster): Promise<void> {
      cluster.control(["service", "create", "--name", "web", ...UNKNOWN, "--", "sleep", "3600"]);
    },
    problem: /^service web: one of its labels is ignored: label tswarm\.unknown-5 is unknown/,
    command: /^tsctl service inspect web$/,
    helps: /tswarm\.unknown-5/,
  },
]);
