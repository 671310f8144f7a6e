import { ExternalCA, ExternalCA_CAProtocol as Protocol } from "../../api/generated/docker/swarmkit/v1/types.js";
import { UsageError } from "../failure.js";
import { readPem } from "../values/bounded-file.js";
import { splitPair } from "../values/pair.js";

/**
 * Reads `protocol=cfssl,url=https://ca:8888/api/v1/cfssl/sign,cacert=FILE`; all other names are options for the protocol.
 * @throws UsageError
 */
export function parseExternalCa(text: string, flag: string): ExternalCA {
  const options: Record<string, string> = {};
  let protocol = "";
  let url = "";
  let caCert = Buffer.alloc(0);
  for (const field of text.split(",")) {
    const [key, value] = splitPair(field.trim());
    if (value === undefined) throw new UsageError(`${flag}: "${field}" is not KEY=VALUE`);
    const name = key.toLowerCase();
    if (name === "protocol") protocol = value.toLowerCase();
    else if (name === "url") url = value;
    else if (name === "cacert") caCert = Buffer.from(readPem(value, flag));
    else options[key] = value;
  }
  if (protocol === "") throw new UsageError(`${flag}: protocol=cfssl is required`);
  if (protocol !== "cfssl")
    throw new UsageError(`${flag}: unsupported protocol "${protocol}": only cfssl is supported`);
  if (!/^https?:\/\/[^/]+/.test(url))
    throw new UsageError(`${flag}: url=https://HOST:PORT/api/v1/cfssl/sign is required`);
  return ExternalCA.fromPartial({ protocol: Protocol.CFSSL, url, options, caCert });
}
