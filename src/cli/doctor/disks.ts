/** Shows the file systems that this node watches. */
import type { FileSystem } from "../../api/generated/tswarm/v1/host_report.js";
import { diskCommand, diskDetails } from "../../client/disk-advice.js";
import { faultText, faultyDisksAmong } from "../../model/nodes/disk-faults.js";
import type { Finding } from "./report.js";

export function checkDisks(fileSystems: readonly FileSystem[]): readonly Finding[] {
  return fileSystems.map((disk) => {
    const [faulty] = faultyDisksAmong([disk]);
    const reason = `${faulty ? faultText(faulty) : disk.path}: ${diskDetails(disk)}`;
    return { name: "disk", state: faulty ? "warn" : "pass", reason, remedy: faulty ? diskCommand(faulty, disk) : "" };
  });
}
