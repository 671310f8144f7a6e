/** Generates random service specs as the Engine API returns them. Fields that Docker omits when empty are never generated empty. */
import * as fc from "fast-check";

type Json = Readonly<Record<string, unknown>>;

/** Generates an object with a random subset of the fields, in the given order. */
const some = (fields: Record<string, fc.Arbitrary<unknown>>): fc.Arbitrary<Json> =>
  fc.record(fields, { requiredKeys: [], noNullPrototype: true }) as fc.Arbitrary<Json>;
const all = (fields: Record<string, fc.Arbitrary<unknown>>): fc.Arbitrary<Json> =>
  fc.record(fields, { noNullPrototype: true }) as fc.Arbitrary<Json>;

const word = fc.stringMatching(/^[a-zA-Z0-9./:=_ -]{1,12}$/);
const words = fc.array(word, { minLength: 1, maxLength: 3 });
const labels = fc.dictionary(fc.stringMatching(/^[a-zA-Z][a-zA-Z0-9.]{0,7}$/), fc.string({ maxLength: 5 }), {
  minKeys: 1,
  maxKeys: 3,
  noNullPrototype: true,
});
const yes = fc.constant(true);
const count = fc.integer({ min: 1, max: 2 ** 40 });
const countOrZero = fc.integer({ min: 0, max: 2 ** 40 });
const spanNs = fc.integer({ min: 1, max: 10 ** 15 });
const spanOrZeroNs = fc.integer({ min: 0, max: 10 ** 15 });
const port = fc.integer({ min: 1, max: 65_535 });
const mode = fc.integer({ min: 1, max: 0o7777 });
const oneOf = (...texts: readonly string[]) => fc.constantFrom(...texts);
const listOf = (one: fc.Arbitrary<unknown>) => fc.array(one, { minLength: 1, maxLength: 3 });
const driver = some({ Name: word, Options: labels });
const generic = fc.oneof(
  all({ DiscreteResourceSpec: all({ Kind: word, Value: countOrZero }) }),
  all({ NamedResourceSpec: all({ Kind: word, Value: word }) }),
);

const mount = fc
  .tuple(
    all({ Type: oneOf("bind", "volume", "tmpfs", "npipe", "cluster") }),
    some({
      Source: word,
      Target: word,
      ReadOnly: yes,
      Consistency: oneOf("consistent", "cached", "delegated"),
      BindOptions: fc
        .tuple(
          all({ Propagation: oneOf("rprivate", "private", "rshared", "shared", "rslave", "slave") }),
          some({ NonRecursive: yes, CreateMountpoint: yes, ReadOnlyNonRecursive: yes, ReadOnlyForceRecursive: yes }),
        )
        .map(joined),
      VolumeOptions: some({ NoCopy: yes, Labels: labels, Subpath: word, DriverConfig: driver }),
      TmpfsOptions: some({ SizeBytes: count, Mode: mode, Options: listOf(listOf(word)) }),
    }),
  )
  .map(joined);

const file = all({ Name: word, UID: word, GID: word, Mode: fc.integer({ min: 0, max: 0o777 }) });
const credentialSource = oneOf("Config", "File", "Registry");
const privileges = fc
  .tuple(
    fc.constant({ CredentialSpec: null, SELinuxContext: null }),
    some({
      CredentialSpec: fc
        .tuple(credentialSource, word)
        .map(([source, value]) => ({ Config: "", File: "", Registry: "", [source]: value })),
      SELinuxContext: all({ Disable: fc.boolean(), User: word, Role: word, Type: word, Level: word }),
      Seccomp: all({ Mode: oneOf("default", "unconfined", "custom") }),
      AppArmor: all({ Mode: oneOf("default", "disabled") }),
    }),
    all({ NoNewPrivileges: fc.boolean() }),
  )
  .map(joined);

const container = fc
  .tuple(
    some({
      Image: word,
      Labels: labels,
      Command: words,
      Args: words,
      Hostname: word,
      Env: words,
      Dir: word,
      User: word,
      Groups: words,
      Privileges: privileges,
      Init: fc.boolean(),
      StopSignal: word,
      TTY: yes,
      OpenStdin: yes,
      ReadOnly: yes,
      Mounts: listOf(mount),
      StopGracePeriod: spanOrZeroNs,
      Healthcheck: some({
        Test: words,
        Interval: spanNs,
        Timeout: spanNs,
        StartPeriod: spanNs,
        StartInterval: spanNs,
        Retries: port,
      }),
      Hosts: words,
      DNSConfig: some({ Nameservers: words, Search: words, Options: words }),
      Secrets: listOf(all({ File: file, SecretID: word, SecretName: word })),
      Configs: listOf(
        fc.oneof(
          all({ File: file, ConfigID: word, ConfigName: word }),
          all({ Runtime: fc.constant({}), ConfigID: word, ConfigName: word }),
        ),
      ),
      Sysctls: labels,
      CapabilityAdd: words,
      CapabilityDrop: words,
      Ulimits: listOf(all({ Name: word, Hard: countOrZero, Soft: countOrZero })),
      OomScoreAdj: fc.integer({ min: -1000, max: -1 }),
    }),
    all({ Isolation: oneOf("default", "process", "hyperv") }),
  )
  .map(joined);

const networks = listOf(some({ Target: word, Aliases: words, DriverOpts: labels }));

const taskTemplate = fc
  .tuple(
    all({ ContainerSpec: container }),
    some({
      Resources: some({
        Limits: some({ NanoCPUs: count, MemoryBytes: count, Pids: count }),
        Reservations: some({ NanoCPUs: count, MemoryBytes: count, GenericResources: listOf(generic) }),
      }),
      RestartPolicy: fc
        .tuple(
          all({ Condition: oneOf("none", "on-failure", "any"), MaxAttempts: countOrZero }),
          some({ Delay: spanOrZeroNs, Window: spanOrZeroNs }),
        )
        .map(joined),
      Placement: some({
        Constraints: words,
        Preferences: listOf(all({ Spread: all({ SpreadDescriptor: word }) })),
        MaxReplicas: count,
        Platforms: listOf(some({ Architecture: word, OS: word })),
      }),
      Networks: networks,
      LogDriver: driver,
    }),
    all({ ForceUpdate: countOrZero, Runtime: fc.constant("container") }),
  )
  .map(joined);

const updateConfig = fc
  .tuple(
    all({
      Parallelism: countOrZero,
      FailureAction: oneOf("pause", "continue", "rollback"),
      MaxFailureRatio: oneOf("0", "0.1", "0.25", "0.333", "1").map(Number),
      Order: oneOf("stop-first", "start-first"),
    }),
    some({ Delay: spanNs, Monitor: spanNs }),
  )
  .map(joined);

const serviceMode = fc.oneof(
  all({ Replicated: all({ Replicas: countOrZero }) }),
  all({ Global: fc.constant({}) }),
  all({ ReplicatedJob: all({ MaxConcurrent: countOrZero, TotalCompletions: countOrZero }) }),
  all({ GlobalJob: fc.constant({}) }),
);

const endpointSpec = fc
  .tuple(
    all({ Mode: oneOf("vip", "dnsrr") }),
    some({
      Ports: listOf(
        fc
          .tuple(
            all({ Protocol: oneOf("tcp", "udp", "sctp"), PublishMode: oneOf("ingress", "host") }),
            some({ Name: word, TargetPort: port, PublishedPort: port }),
          )
          .map(joined),
      ),
    }),
  )
  .map(joined);

function joined(parts: readonly Json[]): Json {
  return Object.assign({}, ...parts) as Json;
}

export const arbitraryService = fc
  .tuple(
    all({ Name: word, Labels: fc.oneof(fc.constant({}), labels), TaskTemplate: taskTemplate, Mode: serviceMode }),
    some({
      UpdateConfig: updateConfig,
      RollbackConfig: updateConfig,
      Networks: networks,
      EndpointSpec: endpointSpec,
    }),
  )
  .map(joined);
