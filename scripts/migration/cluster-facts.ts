/** Reads what a move must keep, with the `docker` command, so that it does not matter which kind of manager answers. */

/** Runs `docker` against a manager. */
export type Docker = (args: readonly string[]) => Promise<string>;

/** Lines of text, by what they describe. */
export type ClusterFacts = Readonly<Record<string, readonly string[]>>;

const NODE = "{{.ID}} {{.Description.Hostname}} {{.Spec.Role}} {{.Spec.Availability}} {{json .Spec.Labels}}";
const NETWORK = `{{.Id}} {{.Name}} {{range .IPAM.Config}}{{.Subnet}} {{.Gateway}} {{end}}{{json .Options}}`;
/** Each port has a line of its own, because a new Docker leader changes their order. */
const SERVICE = `{{.ID}} {{.Spec.Name}} {{json .Endpoint.VirtualIPs}}{{range .Endpoint.Ports}}
{{$.Spec.Name}} {{json .}}{{end}}`;
const PLACEMENT = `{{.Spec.Name}}{{with .Spec.TaskTemplate.Placement}}{{range .Constraints}}
{{$.Spec.Name}} {{.}}{{end}}{{end}}{{range $key, $value := .Spec.Labels}}
{{$.Spec.Name}} {{$key}}={{$value}}{{end}}`;
const NODES = "nodes with their ids, roles, availability and labels";
const CONSTRAINTS = "constraints and labels of services";

export async function readFacts(docker: Docker): Promise<ClusterFacts> {
  const lines = async (...args: readonly string[]) => (await docker(args)).split("\n");
  const inspect = async (kind: string, format: string, ...filter: readonly string[]) => {
    const ids = await lines(kind, "ls", "--quiet", ...filter);
    return (await lines(kind, "inspect", "--format", format, ...ids)).sort();
  };
  return {
    [NODES]: await inspect("node", NODE),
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
    [CONSTRAINTS]: await inspect("service", PLACEMENT),
  };
}

/** Adds the constraint and the label that hold a service on a host while Docker's scheduler may run. */
export function withHold(facts: ClusterFacts, service: string, host: string): ClusterFacts {
  const [id] = facts[NODES]!.map((line) => line.split(" ")).find(([, name]) => name === host)!;
  const hold = [`${service} node.id==${id}`, `${service} tswarm.migration.hold=${id}`];
  return { ...facts, [CONSTRAINTS]: [...facts[CONSTRAINTS]!, ...hold] };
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
