/** Reads what a move must keep, with the `docker` command, so that it does not matter which kind of manager answers. */

/** Runs `docker` against a manager. */
export type Docker = (args: readonly string[]) => Promise<string>;

/** Lines of text, by what they describe. */
export type ClusterFacts = Readonly<Record<string, readonly string[]>>;

const NODE = "{{.ID}} {{.Description.Hostname}} {{.Spec.Role}} {{.Spec.Availability}} {{json .Spec.Labels}}";
const NETWORK = `{{.Id}} {{.Name}} {{range .IPAM.Config}}{{.Subnet}} {{.Gateway}} {{end}}{{json .Options}}`;
const SERVICE = "{{.ID}} {{.Spec.Name}} {{json .Endpoint.VirtualIPs}} {{json .Endpoint.Ports}}";
const CONSTRAINTS =
  "{{.Spec.Name}} {{with .Spec.TaskTemplate.Placement}}{{range .Constraints}}{{.}} {{end}}{{end}}{{json .Spec.Labels}}";

export async function readFacts(docker: Docker): Promise<ClusterFacts> {
  const lines = async (...args: readonly string[]) => (await docker(args)).split("\n");
  const inspect = async (kind: string, format: string, ...filter: readonly string[]) => {
    const ids = await lines(kind, "ls", "--quiet", ...filter);
    return (await lines(kind, "inspect", "--format", format, ...ids)).sort();
  };
  return {
    "nodes with their ids, roles, availability and labels": await inspect("node", NODE),
    "join tokens": [
      await docker(["swarm", "join-token", "-q", "worker"]),
      await docker(["swarm", "join-token", "-q", "manager"]),
    ],
    "root CA": await lines("swarm", "ca"),
    "unlock key": await lines("swarm", "unlock-key", "-q"),
    secrets: await inspect("secret", "{{.ID}} {{.Spec.Name}}"),
    configs: await inspect("config", "{{.ID}} {{.Spec.Name}} {{json .Spec.Data}}"),
    networks: await inspect("network", NETWORK, "--filter", "driver=overlay"),
    "virtual IPs and published ports": await inspect("service", SERVICE),
    "constraints and labels of services": await inspect("service", CONSTRAINTS),
  };
}

/** Lists the lines that are gone, with "-", and those that are new, with "+". */
export function changedFacts(before: ClusterFacts, after: ClusterFacts): readonly string[] {
  return Object.entries(before).flatMap(([what, old]) => {
    const now = after[what] ?? [];
    const only = (mark: string, these: readonly string[], others: readonly string[]) =>
      these.filter((line) => !others.includes(line)).map((line) => `${what}: ${mark} ${line}`);
    return [...only("-", old, now), ...only("+", now, old)];
  });
}
