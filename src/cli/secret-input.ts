import { StringDecoder } from "node:string_decoder";
import type { ReadStream } from "node:tty";
import { CommandError, ExitCode } from "./failure.js";

/** The limit on a line of input; tokens and keys are far shorter, and an endless pipe must not exhaust memory. */
const MAX_BYTES = 4096;
const INTERRUPT = "\u0003";
const END = "\u0004";
const ERASE = /[\u007f\b]/;

/**
 * Reads one line: without echo from a terminal, otherwise the first line of the input.
 * @throws CommandError when it is interrupted by Ctrl-C, or too long
 */
export async function readSecret(input: ReadStream, output: NodeJS.WritableStream, prompt: string): Promise<string> {
  return input.isTTY ? readTyped(input, output, prompt) : readPiped(input);
}

async function readPiped(input: NodeJS.ReadableStream): Promise<string> {
  let text = "";
  for await (const chunk of input) {
    text += String(chunk);
    if (text.includes("\n")) break;
    if (text.length > MAX_BYTES) throw new CommandError(`the line on standard input is longer than ${MAX_BYTES} bytes`);
  }
  return text.split(/\r?\n/, 1)[0]!;
}

async function readTyped(input: ReadStream, output: NodeJS.WritableStream, prompt: string): Promise<string> {
  // A program may type as soon as it sees the prompt.
  input.setRawMode(true);
  output.write(prompt);
  // The stream itself keeps yielding bytes, for a command that reads on.
  const decoder = new StringDecoder();
  let text = "";
  try {
    // The terminal stays open for a further question.
    for await (const chunk of input.iterator({ destroyOnReturn: false })) {
      for (const key of decoder.write(chunk)) {
        if (key === INTERRUPT) throw new CommandError("interrupted", ExitCode.interrupted);
        if (key === "\r" || key === "\n" || key === END) return text;
        if (ERASE.test(key)) text = text.slice(0, -1);
        else if (text.length < MAX_BYTES) text += key;
      }
    }
    return text;
  } finally {
    input.setRawMode(false);
    output.write("\n");
  }
}
