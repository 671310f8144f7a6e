/** Implements `tsctl context …`. */
import { parseSshHost } from "../../client/ssh/host.js";
import { clientTls } from "../client-certificate.js";
import type { CommandDefinition } from "../command-maker.js";
import { repeated } from "../command-maker.js";
import { UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { addListFlags, printList } from "../render/list.js";
import { parseSocketAddress } from "../socket-address.js";
import { readPem } from "../values/bounded-file.js";
import { addressesOf, type Context, contextNamed, DEFAULT_CONTEXT, readContexts } from "./contexts.js";
import { IDENTITY_FLAG, IDENTITY_HELP, identityEntry, readIdentityFiles } from "./identity-files.js";
import { canLearn, learnedOf } from "./learned.js";
import { changeContexts, checkContextName, sshContext } from "./save.js";

/** Reads the file of --certificate. @throws UsageError */
function readCertificate(file: string | undefined): string | undefined {
  if (file === undefined) return undefined;
  const certificate = readPem(file, "--certificate");
  clientTls(certificate, "--certificate");
  return certificate;
}

/** Returns the context for the value of --socket. Over SSH it has no certificate. @throws UsageError */
function contextFor(text: string, certificate: string | undefined): Context {
  const address = parseSocketAddress(text, "--socket");
  if (address.kind === "ssh") return sshContext(address.hosts);
  if (address.kind === "tcp" && certificate === undefined) {
    throw new UsageError(
      '--certificate is required for a remote manager; to create a certificate, log in to a manager and run "tsctl cluster client-certificate NAME"',
    );
  }
  const [socket = "", ...fallbacks] = address.kind === "tcp" ? text.split(",") : [text];
  return { socket, ...(fallbacks.length > 0 && { fallbacks }), ...(certificate !== undefined && { certificate }) };
}

/** Gives all hosts of a context the key files, if there are any. @throws UsageError */
function withKeyFiles(context: Context, identityFiles: readonly string[]): Context {
  if (identityFiles.length === 0) return context;
  const address = parseSocketAddress(addressesOf(context).join(","), "--socket");
  if (address.kind !== "ssh") throw new UsageError("--identity-file is only for a context with ssh:// addresses");
  const hosts = [...address.hosts, ...Object.values(context.nodes ?? {}).map(parseSshHost)];
  return {
    ...context,
    ...identityEntry(
      context,
      hosts.map((host) => ({ ...host, identityFiles })),
    ),
  };
}

const createContext: Action = async ({ args: [name = ""], flags, settings: { given }, terminal }) => {
  checkContextName(name);
  if (given.socket === undefined)
    throw new UsageError("--socket is required; specify ssh://USER@HOST, the manager's HOST:PORT or a local socket");
  const identityFiles = readIdentityFiles(new FlagReader(flags));
  const context = withKeyFiles(contextFor(given.socket, readCertificate(given.certificate)), identityFiles);
  changeContexts(terminal.env, (known) => {
    if (Object.hasOwn(known.contexts, name))
      throw new UsageError(
        `context ${name} already exists; to change its address, run "tsctl context update ${name} -s ADDRESS"`,
      );
    return { ...known, contexts: { ...known.contexts, [name]: context } };
  });
  terminal.write(`${name}\n`);
  terminal.writeError(`Run "tsctl context use ${name}" to make it the current context.\n`);
};

/** Defines `tsctl context create`. */
export const CONTEXT_CREATE_COMMAND: CommandDefinition = {
  configure(command) {
    command.option(IDENTITY_FLAG, IDENTITY_HELP, repeated);
    command.addHelpText(
      "after",
      `
--socket is the manager's address. To name several managers, separate them with commas. For HOST:PORT, --certificate is a file that "tsctl cluster client-certificate" has created in that cluster.

Examples:
  tsctl context create shop -s ssh://root@host1,ssh://root@host2
  tsctl context create shop -s 192.0.2.7:2377 --certificate anna.pem`,
    );
  },
  run: createContext,
};

const updateContext: Action = async ({ args: [name = ""], flags, settings: { given }, terminal }) => {
  const identityFiles = readIdentityFiles(new FlagReader(flags));
  if (given.socket === undefined && given.certificate === undefined && identityFiles.length === 0)
    throw new UsageError("nothing to change; specify --socket, --certificate or --identity-file");
  const certificate = readCertificate(given.certificate);
  changeContexts(terminal.env, (known) => {
    const old = contextNamed(known, name, "context update");
    if (!old)
      throw new UsageError(
        'the default context cannot be changed, because it is built in; to save another address, run "tsctl context create NAME -s ADDRESS"',
      );
    const text = given.socket ?? addressesOf(old).join(",");
    const { kind } = parseSocketAddress(text, given.socket === undefined ? `context ${name}` : "--socket");
    if (kind !== "tcp" && certificate !== undefined)
      throw new UsageError(
        `--certificate is only for HOST:PORT addresses; the address of context ${name} is ${text}; leave out --certificate`,
      );
    // The context may hold the only copy of the key.
    if (kind !== "tcp" && canLearn(old))
      throw new UsageError(
        `context ${name} was not changed, because it would lose its certificate; the new address ${text} uses no certificate; the context may hold the only copy of the certificate's key; to create another context for the new address, run "tsctl context create NAME -s ADDRESS"`,
      );
    const { socket, fallbacks, learned, ...rest } = old;
    // New addresses may be those of a restored copy of the cluster, whose CA would verify the former managers too.
    const kept = given.socket === undefined ? old : rest;
    const context = withKeyFiles({ ...kept, ...contextFor(text, certificate ?? old.certificate) }, identityFiles);
    return { ...known, contexts: { ...known.contexts, [name]: context } };
  });
  terminal.write(`${name}\n`);
};

/** Defines `tsctl context update`. */
export const CONTEXT_UPDATE_COMMAND: CommandDefinition = {
  configure(command) {
    command.option(IDENTITY_FLAG, IDENTITY_HELP, repeated);
  },
  helpText: `
--socket replaces all addresses, including those that tsctl has learned from the cluster. --certificate replaces the certificate. The rest of the context stays.

Examples:
  tsctl context update shop -s 192.0.2.8:2377
  tsctl context update shop --certificate anna.pem`,
  run: updateContext,
};

const listContexts: Action = async (invocation) => {
  const { terminal } = invocation;
  const { current, contexts } = readContexts(terminal.env);
  const rows = [
    { name: DEFAULT_CONTEXT, socket: "the manager of this host", learned: [], isCurrent: current === "" },
    ...Object.entries(contexts)
      .map(([name, context]) => ({
        name,
        socket: addressesOf(context).join(","),
        learned: learnedOf(context),
        isCurrent: name === current,
      }))
      .sort((a, b) => (a.name < b.name ? -1 : 1)),
  ];
  await printList(invocation, {
    rows,
    id: ({ name }) => name,
    columns: [
      { title: "NAME", value: ({ name, isCurrent }) => (isCurrent ? `${name} *` : name) },
      { title: "ENDPOINT", holds: "list", value: ({ socket }) => socket },
      { title: "LEARNED", priority: "low", holds: "list", value: ({ learned }) => learned.join(",") },
    ],
    fields: { Name: ({ name }) => name, Current: ({ isCurrent }) => isCurrent },
    json: ({ name, socket, learned, isCurrent }) => ({ name, endpoint: socket, current: isCurrent, learned }),
  });
};

/** Defines `tsctl context ls` and its flags. */
export const CONTEXT_LS_COMMAND: CommandDefinition = { configure: addListFlags, run: listContexts };

const useContext: Action = async ({ args: [name = ""], terminal }) => {
  changeContexts(terminal.env, (known) => {
    contextNamed(known, name, "context use");
    return { ...known, current: name === DEFAULT_CONTEXT ? "" : name };
  });
  terminal.write(`${name}\n`);
  const overriding = ["TSWARM_HOST", "SWARM_SOCKET", "TSWARM_CONTEXT"].find((one) => terminal.env[one]);
  if (overriding) terminal.writeError(`${overriding} is set and overrides the current context\n`);
};

/** Defines `tsctl context use`. */
export const CONTEXT_USE_COMMAND: CommandDefinition = { run: useContext };

const showContext: Action = async ({ terminal }) => {
  terminal.write(`${readContexts(terminal.env).current || DEFAULT_CONTEXT}\n`);
};

/** Defines `tsctl context show`. */
export const CONTEXT_SHOW_COMMAND: CommandDefinition = { run: showContext };

const removeContexts: Action = async (invocation: Invocation) => {
  const { args, terminal } = invocation;
  const isForced = new FlagReader(invocation.flags).has("--force");
  changeContexts(terminal.env, (known) => {
    for (const name of args) {
      if (name === DEFAULT_CONTEXT) throw new UsageError("the default context cannot be removed");
      contextNamed(known, name, "context rm");
      if (name === known.current && !isForced) {
        throw new UsageError(
          `context "${name}" was not removed, because it is the current context; to remove it anyway and switch to the default context, add --force`,
        );
      }
    }
    const contexts = Object.fromEntries(Object.entries(known.contexts).filter(([name]) => !args.includes(name)));
    return { current: args.includes(known.current) ? "" : known.current, contexts };
  });
  for (const name of args) terminal.write(`${name}\n`);
};

/** Defines `tsctl context rm` and its flags. */
export const CONTEXT_RM_COMMAND: CommandDefinition = {
  configure(command) {
    command.option("-f, --force", "Force the removal of a context in use");
  },
  run: removeContexts,
};
